package admin

import (
	"context"
	"errors"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/heartbeat"
	"tocsin/fsm/model"
	"tocsin/httpapi/answer"
)

// Heartbeats are those of the active configuration. Errors: those of heartbeat.Watcher.
type Heartbeats interface {
	List() model.Heartbeats
	// Beat records that a heartbeat was called from an address.
	Beat(name, from string) error
	// Forget stops watching the sources that have the labels, and has the audit say so.
	Forget(ctx context.Context, name string, labels map[string]string) ([]model.Heartbeat, error)
}

// Forget chooses the sources of a heartbeat that are forgotten; without labels all of them.
type Forget struct {
	Labels map[string]string `json:"labels,omitempty"`
}

// heartbeats are the routes below /heartbeats.
type heartbeats struct{ of Heartbeats }

func (h heartbeats) register(g *echo.Group) {
	g.GET("/heartbeats", h.list, noStore)
	g.POST("/heartbeats/:name", h.beat, noStore)
	g.POST("/heartbeats/:name/forget", h.forget, noStore)
}

func (h heartbeats) list(c echo.Context) error {
	all := h.of.List()
	answer.JSON(c.Response(), http.StatusOK, model.Heartbeats{
		Heartbeats: append([]model.Heartbeat{}, all.Heartbeats...), Pings: append([]model.Ping{}, all.Pings...),
	})
	return nil
}

func (h heartbeats) beat(c echo.Context) error {
	if err := h.of.Beat(c.Param("name"), c.RealIP()); err != nil {
		return heartbeatFault(err)
	}
	return c.NoContent(http.StatusNoContent)
}

func (h heartbeats) forget(c echo.Context) error {
	var body Forget
	if err := readBody(c, &body); err != nil {
		return err
	}
	gone, err := h.of.Forget(c.Request().Context(), c.Param("name"), body.Labels)
	if err != nil {
		return heartbeatFault(err)
	}
	answer.JSON(c.Response(), http.StatusOK, gone)
	return nil
}

func heartbeatFault(err error) error {
	if errors.Is(err, heartbeat.ErrUnknown) {
		return &fault{http.StatusNotFound, faultBody{Error: err.Error()}}
	}
	return badRequest(err.Error(), "")
}
