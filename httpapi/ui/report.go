package ui

import (
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/why"
	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
)

// reportBody is what happened on a shift.
type reportBody struct {
	admin.Report
	// Hours is how long the shift was, Choices the others.
	Hours   int
	Choices []int
	Noisy   []noisy
	Broken  []broken
}

// noisy is a group that notified often.
type noisy struct {
	ID, Title, Receiver string
	Times               int
	Last                time.Time
}

// broken is an integration that did not take all notifications.
type broken struct {
	Name, Receiver, Error string
	Times                 int
	Last                  time.Time
	Works                 bool
}

// maxShift is the longest time that a page reports, in hours.
const maxShift = 7 * 24

func (p *Pages) getReport(c echo.Context) error {
	b := reportBody{Hours: 12, Choices: []int{8, 12, 24, maxShift}}
	if n, err := strconv.Atoi(c.QueryParam("hours")); err == nil && n > 0 && n <= maxShift {
		b.Hours = n
	}
	from := admin.ReportSources{Deliveries: p.opts.History, Silences: p.opts.Silences.Silences()}
	if access.May(c.Request().Context(), access.Operator) {
		from.Audit = p.opts.Audit
	}
	now := p.opts.Now()
	var err error
	if b.Report, err = admin.NewReport(from, now.Add(-time.Duration(b.Hours)*time.Hour), now); err != nil {
		return err
	}
	for _, g := range b.Noisiest {
		b.Noisy = append(b.Noisy, noisy{why.GroupID(g.Receiver, g.Group), groupText(g.Group), clip(g.Receiver), g.Times, g.Last.Time})
	}
	for _, f := range b.Failed {
		b.Broken = append(b.Broken, broken{why.IntegrationName(f.Integration), clip(f.Receiver), clip(f.Error), f.Times, f.Last.Time, f.Works})
	}
	return p.show(c, "report", frame{Title: "Report", Tab: "Notifications", Body: b})
}
