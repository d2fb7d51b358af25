package v2

import (
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/match"
	"tocsin/httpapi/respond"
)

func (a *API) getReceivers(c echo.Context) error {
	ms, err := parseReceiverMatchers(c.QueryParams())
	if err != nil {
		return err
	}
	wanted := match.NewFilter(ms)
	out := []receiver{}
	for _, r := range a.config().Receivers {
		if wanted.MatchMap(r.Labels) {
			out = append(out, receiver{Labels: r.Labels, Name: r.Name})
		}
	}
	respond.JSON(c.Response(), http.StatusOK, out)
	return nil
}

// receiver has the fields of a receiver in Alertmanager's order.
type receiver struct {
	Labels map[string]string `json:"labels,omitempty"`
	Name   string            `json:"name"`
}
