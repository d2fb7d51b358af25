package ui

import (
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/why"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/report"
)

// reportBody holds the data for report.html.
type reportBody struct {
	Report apitypes.Report
	// Hours is the length of the reported period. Choices are the lengths that the user can select.
	Hours              int
	Choices            []int
	Noisy              []noisyGroup
	FailedIntegrations []failedIntegration
}

// noisyGroup is a group with many notifications.
type noisyGroup struct {
	ID, Title, Receiver string
	Times               int
	Last                time.Time
}

// failedIntegration is an integration with failed notifications.
type failedIntegration struct {
	Name, Receiver, Error string
	Times                 int
	Last                  time.Time
	Works                 bool
}

// maxReportHours limits the reported period.
const maxReportHours = 7 * 24

func (u *UI) getReport(c echo.Context) error {
	b := reportBody{Hours: 12, Choices: []int{8, 12, 24, maxReportHours}}
	if n, err := strconv.Atoi(c.QueryParam("hours")); err == nil && n > 0 && n <= maxReportHours {
		b.Hours = n
	}
	sources := report.Sources{Deliveries: u.svc.Ledger.Deliveries, Silences: u.svc.Silences.Silences()}
	if access.MayCall(c.Request().Context(), access.ReadAudit) {
		sources.Audit = u.svc.Audit.Audit
	}
	now := u.now()
	var err error
	if b.Report, err = report.Build(sources, now.Add(-time.Duration(b.Hours)*time.Hour), now); err != nil {
		return err
	}
	for _, g := range b.Report.Noisiest {
		b.Noisy = append(b.Noisy, noisyGroup{why.GroupID(g.Receiver, g.Group), groupTitle(g.Group), clip(g.Receiver), g.Times, g.Last.Time})
	}
	for _, f := range b.Report.Failed {
		b.FailedIntegrations = append(b.FailedIntegrations, failedIntegration{why.IntegrationName(f.Integration), clip(f.Receiver), clip(f.Error), f.Times, f.Last.Time, f.Works})
	}
	return u.show(c, "report", frame{Title: "Report", Tab: "Notifications", Body: b})
}
