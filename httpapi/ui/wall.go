package ui

import (
	"slices"

	"github.com/labstack/echo/v4"
)

// maxWallEntries is the number of entries that fit on a large screen.
const maxWallEntries = 20

// getWall serves the wall board, a read-only view of unacknowledged alerts for a large screen.
func (u *UI) getWall(c echo.Context) error {
	return u.showCached(c, "wall", &alertQuery{})
}

// wallBody adapts the alerts view for the wall board. It keeps the first maxWallEntries
// unacknowledged rows, and removes their buttons.
func wallBody(b alertsBody) alertsBody {
	remaining := maxWallEntries
	for i := range b.Sections {
		s := &b.Sections[i]
		s.Rows = slices.DeleteFunc(s.Rows, func(r row) bool { return r.Acked })
		s.Rows = s.Rows[:min(len(s.Rows), remaining)]
		remaining -= len(s.Rows)
		for j := range s.Rows {
			s.Rows[j].Lines, s.Rows[j].Selection = nil, "" // a fold is shown as a plain row
		}
	}
	b.Sections = slices.DeleteFunc(b.Sections, func(s section) bool { return len(s.Rows) == 0 })
	return b
}
