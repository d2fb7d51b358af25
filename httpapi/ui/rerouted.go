package ui

import (
	"net/http"
	"slices"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/service/history"
)

// followReroute redirects a link to a group whose alerts have moved to another group, and still
// fire there. A route edit changes the ID of a group, but not the links in its notifications.
func (u *UI) followReroute(path string) echo.MiddlewareFunc {
	return func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) error {
			q := c.Request().URL.Query()
			id := q.Get("group")
			if len(q["group"]) != 1 || id == "" || len(u.newBuilder(c.Request().Context()).groupsWithID(id)) > 0 {
				return next(c)
			}
			h, err := u.svc.History.Read(history.Query{Group: id, NoOutages: true, Match: func(r *history.Run) bool { return r.Open }})
			if err != nil {
				u.logger.Error("Failed to read notification history", "err", err)
				return next(c)
			}
			if len(h.Runs) == 0 || slices.ContainsFunc(h.Runs, func(r *history.Run) bool { return r.ID == id }) {
				return next(c)
			}
			q.Set("group", h.Runs[0].ID)
			return c.Redirect(http.StatusSeeOther, path+"?"+q.Encode())
		}
	}
}
