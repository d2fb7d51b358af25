package admin

import (
	"net/http"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// getSilenceMatchers responds with the matchers that a new silence of the caller would have.
func (a *API) getSilenceMatchers(c echo.Context) error {
	matchers, err := match.Parse(c.QueryParams()["filter"])
	if err != nil {
		return badRequest("invalid filter: "+err.Error(), `a matcher looks like alertname="DiskFull"`)
	}
	var set []model.Matcher
	for _, m := range matchers {
		set = append(set, match.ToModel(m))
	}
	if set, err = access.Caller(c.Request().Context()).RestrictMatchers(set); err != nil {
		return err
	}
	out := apitypes.SilenceMatchers{Matchers: []string{}}
	for _, m := range set {
		out.Matchers = append(out.Matchers, (&labels.Matcher{Type: match.UpstreamType(m.Type), Name: m.Name, Value: m.Value}).String())
	}
	respond.JSON(c.Response(), http.StatusOK, out)
	return nil
}
