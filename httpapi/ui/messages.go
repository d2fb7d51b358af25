package ui

import (
	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/httpapi/access"
)

// getMessages shows what the groups with the given IDs would send now. Rendering is costly, so the view is not live.
func (u *UI) getMessages(c echo.Context) error {
	ctx := c.Request().Context()
	ids := append(c.QueryParams()["twin"], c.QueryParam("id"))
	p := u.svc.Preview(ctx, dispatcher.PreviewRequest{IDs: ids, Allows: access.Caller(ctx).MayTest})
	return u.show(c, "messages", frame{Title: "Messages", Body: map[string]any{"ID": c.QueryParam("id"), "Preview": p}})
}
