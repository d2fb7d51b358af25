package admin

import (
	"errors"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/policy/heartbeat"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

func (a *API) getHeartbeats(c echo.Context) error {
	all := a.svc.Heartbeats.List()
	return reply(c, http.StatusOK, model.Heartbeats{
		Heartbeats: append([]model.Heartbeat{}, all.Heartbeats...), Pings: append([]model.Ping{}, all.Pings...),
	})
}

func (a *API) postHeartbeat(c echo.Context) error {
	if err := a.svc.Heartbeats.Beat(c.Param("name"), c.RealIP()); err != nil {
		return heartbeatError(err)
	}
	return c.NoContent(http.StatusNoContent)
}

func (a *API) forgetHeartbeat(c echo.Context) error {
	var body apitypes.ForgetHeartbeatRequest
	if err := readBody(c, &body); err != nil {
		return err
	}
	forgotten, err := a.svc.Heartbeats.Forget(c.Request().Context(), access.Actor(c.Request().Context()), c.Param("name"), body.Labels)
	if err != nil {
		return heartbeatError(err)
	}
	return reply(c, http.StatusOK, forgotten)
}

func heartbeatError(err error) error {
	if errors.Is(err, heartbeat.ErrUnknown) {
		return &apiError{http.StatusNotFound, errorBody{Error: err.Error()}}
	}
	return badRequest(err.Error(), "")
}
