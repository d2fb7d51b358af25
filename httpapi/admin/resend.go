package admin

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/oncall"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// resend selects alerts as addAck does, but keeps the muted ones, so that their refusal has a cause.
func (a *API) resend(c echo.Context) error {
	var req model.ResendRequest
	if err := readBody(c, &req); err != nil {
		return err
	}
	matchers, err := match.Parse(req.Matchers)
	if err != nil || len(matchers) == 0 {
		return badRequest("invalid matchers: "+cmp.Or(err, oncall.ErrEmptySelector).Error(), `a matcher looks like alertname="DiskFull"`)
	}
	filter := match.NewFilter(matchers)
	matches := func(x *alert.Alert, _ dispatcher.AlertStatus) bool { return filter.Match(x.Labels) }
	groups := a.svc.Dispatcher.Groups(dispatcher.GroupFilter{Alert: matches})
	if len(groups) == 0 {
		hint := strings.Join(a.why.Ask(matchers).NoMatchHints, " ")
		hint = cmp.Or(hint, "resolved alerts are not sent again; `tocsin why` shows what happened")
		return &apiError{http.StatusNotFound, errorBody{Error: "no matching alert is firing", Hint: hint}}
	}
	ctx := c.Request().Context()
	req.By = cmp.Or(req.By, access.SignedIn(access.Actor(ctx)))
	results, err := a.svc.Resends.Send(ctx, access.Caller(ctx), req, groups)
	if err != nil {
		return err
	}
	return reply(c, http.StatusOK, map[string]any{"results": results})
}
