package admin

import (
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/report"
	"tocsin/httpapi/respond"
)

// defaultReportPeriod is the period of a report if the request sets no start.
const defaultReportPeriod = 12 * time.Hour

// getReport summarizes a period. It includes audit entries only if the caller may read the audit
// log.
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
	sources := report.Sources{Deliveries: a.svc.Ledger.Deliveries, Silences: a.svc.Silences.Silences()}
	if access.MayCall(c.Request().Context(), access.ReadAudit) {
		sources.Audit = a.svc.Audit.Audit
	}
	r, err := report.Build(sources, since.Time(), until.Time())
	if err != nil {
		return err
	}
	respond.JSON(c.Response(), http.StatusOK, r)
	return nil
}
