package admin

import (
	"net/http"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/why/timeline"
)

const filterHint = `pass filter=NAME="VALUE" once for each matcher`

func (a *API) getWhy(c echo.Context) error {
	ms, err := match.Parse(c.QueryParams()["filter"])
	if err != nil {
		return badRequest(err.Error(), filterHint)
	}
	if len(ms) == 0 {
		return badRequest("no alert is selected", `pass filter=alertname="NAME"`)
	}
	answer, running := a.why.Ask(ms), a.svc.Receivers.RunningConfig()
	for _, story := range answer.Stories {
		for i, s := range story.Steps {
			story.Steps[i].Integration = running.PublicName(s.Receiver, s.Integration)
		}
	}
	return reply(c, http.StatusOK, answer)
}

// explainer is the part of *why.Explainer that the API uses.
type explainer interface {
	Ask([]*labels.Matcher) timeline.Answer
}
