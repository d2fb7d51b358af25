package admin

import (
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
	"tocsin/httpapi/report"
)

// defaultReportPeriod is the period of a report if the request sets no start.
const defaultReportPeriod = 12 * time.Hour

// getReport summarizes a period.
func (a *API) getReport(c echo.Context) error {
	since, err := timeParam(c, "since")
	if err != nil {
		return err
	}
	until, err := timeParam(c, "until")
	if err != nil {
		return err
	}
	if until == 0 {
		until = model.MillisOf(a.now())
	}
	if since == 0 {
		since = until - model.Millis(defaultReportPeriod.Milliseconds())
	}
	if since >= until {
		return badRequest("since must be before until", "")
	}
	zone, err := time.LoadLocation(c.QueryParam("zone"))
	if err != nil {
		return badRequest("zone is not a known time zone", "pass a name such as Europe/Berlin")
	}
	q := history.Query{From: since.Time(), Until: until.Time(), Receiver: c.QueryParam("receiver")}
	if q.Matchers, err = match.Parse(c.QueryParams()["filter"]); err != nil {
		return badRequest("invalid filter: "+err.Error(), `a matcher looks like team="db"`)
	}
	wantsList, err := boolParam(c, "list")
	if err != nil {
		return err
	}
	s, err := report.Read(a.svc, q, a.now().In(zone))
	if err != nil {
		return err
	}
	if wantsList {
		s.Report.IncidentList = s.Incidents()
	}
	return reply(c, http.StatusOK, s.Report)
}
