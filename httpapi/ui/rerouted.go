package ui

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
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
			moved := u.reroutedTo(id, "")
			if moved == "" {
				return next(c)
			}
			q.Set("group", moved)
			return c.Redirect(http.StatusSeeOther, path+"?"+q.Encode())
		}
	}
}

// reroutedTo returns the group in which the alerts of a former group fire now, or "". An edit can split a group,
// so only may hold the alertID of the alert to follow.
func (u *UI) reroutedTo(id, only string) string {
	hash, _ := strconv.ParseUint(only, 16, 64) // 0 follows any alert
	h, err := u.svc.History.Read(history.Query{Group: id, NoOutages: true, Match: func(r *history.Run) bool {
		return r.Open && (hash == 0 || r.Hashes.Has(model.AlertHash(hash)))
	}})
	if err != nil {
		u.logger.Error("Failed to read notification history", "err", err)
		return ""
	}
	if len(h.Runs) == 0 || slices.ContainsFunc(h.Runs, func(r *history.Run) bool { return r.ID == id }) {
		return ""
	}
	return h.Runs[0].ID
}
