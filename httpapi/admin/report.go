package admin

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// reportAPI serves the report of a shift.
type reportAPI struct {
	ledger   Ledger
	audit    Audit
	silences func() iter.Seq[*model.Silence]
	now      func() time.Time
}

func registerReport(g *echo.Group, o *Options) {
	a := &reportAPI{ledger: o.Ledger, audit: o.Audit, silences: o.Silences, now: o.Now}
	g.GET("/report", a.getReport, noStore)
}

// defaultReportPeriod is the period of a report if the request sets no start.
const defaultShift = 12 * time.Hour

// getReport summarizes a period. It includes changes only if the caller may read the audit log.
func (a *reportAPI) getReport(c echo.Context) error {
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
		since = until - model.Millis(defaultShift.Milliseconds())
	}
	if since >= until {
		return badRequest("since must be before until", "")
	}
	from := ReportSources{Deliveries: a.ledger.Deliveries, Silences: a.silences()}
	if access.MayCall(c.Request().Context(), access.ReadAudit) {
		from.Audit = a.audit.Audit
	}
	r, err := NewReport(from, since.Time(), until.Time())
	if err != nil {
		return err
	}
	respond.JSON(c.Response(), http.StatusOK, r)
	return nil
}

// Sources provides the data of a report.
type ReportSources struct {
	// Deliveries and Audit return entries, newest first. If Audit is nil, the report lists no
	// changes.
	Deliveries func(model.HistoryQuery) ([]model.Delivery, error)
	Audit      func(model.AuditQuery) ([]model.AuditEntry, error)
	Silences   iter.Seq[*model.Silence]
}

// Limits of a report.
const (
	maxNoisiest       = 20
	maxReportSilences = 50
	maxReportChanges  = 50
	// The history is read in pages of pageSize entries, up to maxEntries.
	pageRows      = 1000
	maxReportRows = 100_000
)

// Build returns the report for the period from since, inclusive, to until, exclusive.
func NewReport(from ReportSources, since, until time.Time) (apitypes.Report, error) {
	r := apitypes.Report{Since: model.At(since), Until: model.At(until), Failed: []apitypes.ReportFailure{}, Silences: []apitypes.ReportSilence{}, Changes: []apitypes.ReportChange{}}
	n := reportCounter{from: model.MillisOf(since), to: model.MillisOf(until), groups: make(map[reportKey]*groupCount), failed: make(map[reportKey]*apitypes.ReportFailure)}
	if err := n.read(from.Deliveries, &r); err != nil {
		return r, fmt.Errorf("read the notification history: %w", err)
	}
	n.result(&r)
	addReportSilences(&r, from.Silences, n.to)
	if from.Audit == nil {
		return r, nil
	}
	rows, err := from.Audit(model.AuditQuery{Since: n.from, Until: n.to, Limit: maxReportChanges + 1})
	if err != nil {
		return r, fmt.Errorf("read the audit log: %w", err)
	}
	r.MoreChanges = len(rows) > maxReportChanges
	for i := range rows[:min(len(rows), maxReportChanges)] {
		a := &rows[i]
		r.Changes = append(r.Changes, apitypes.ReportChange{At: model.AtMillis(a.Stamp), Who: a.Who.Name, Action: a.Action, Target: a.Target, Outcome: a.Outcome, Detail: a.Detail})
	}
	return r, nil
}

// key identifies a group or an integration of a receiver.
type reportKey struct{ receiver, of string }

// groupCount counts the notifications of a group by integration.
type groupCount struct {
	by   map[string]int
	last model.Millis
}

// counter accumulates history entries, from newest to oldest.
type reportCounter struct {
	from, to model.Millis
	groups   map[reportKey]*groupCount
	failed   map[reportKey]*apitypes.ReportFailure
	// works holds the integrations with a success that is newer than the current entry.
	works map[reportKey]bool
}

// read counts history entries until it reaches one from before the period.
func (n *reportCounter) read(deliveries func(model.HistoryQuery) ([]model.Delivery, error), r *apitypes.Report) error {
	n.works = make(map[reportKey]bool)
	q := model.HistoryQuery{NoPings: true, Limit: pageRows}
	for range maxReportRows / pageRows {
		rows, err := deliveries(q)
		if err != nil {
			return err
		}
		for i := range rows {
			d := &rows[i]
			if d.Seq != 0 && d.Stamp < n.from {
				return nil
			}
			if d.At >= n.from && d.At < n.to {
				n.count(d, r)
			}
		}
		if len(rows) < pageRows || rows[len(rows)-1].Seq == 0 {
			return nil
		}
		q.Before = rows[len(rows)-1].Seq
	}
	r.Truncated = true
	return nil
}

func (n *reportCounter) count(d *model.Delivery, r *apitypes.Report) {
	to := reportKey{d.Key.Receiver, d.Key.Integration}
	if d.Outcome != model.OutcomeSent {
		f := n.failed[to]
		if f == nil {
			f = &apitypes.ReportFailure{Receiver: to.receiver, Integration: to.of, Last: model.AtMillis(d.At), Error: d.Error, Works: n.works[to]}
			n.failed[to] = f
		}
		f.Times++
		return
	}
	n.works[to] = true
	if d.Firing == 0 {
		r.Resolved++
		return
	}
	r.Firing++
	group := reportKey{d.Key.Receiver, d.Key.Group}
	g := n.groups[group]
	if g == nil {
		g = &groupCount{by: make(map[string]int)}
		n.groups[group] = g
	}
	g.by[d.Key.Integration]++
	g.last = max(g.last, d.At)
}

// fill stores the totals in r, highest counts first.
func (n *reportCounter) result(r *apitypes.Report) {
	groups := make([]apitypes.ReportGroup, 0, len(n.groups))
	for at, g := range n.groups {
		groups = append(groups, apitypes.ReportGroup{Group: at.of, Receiver: at.receiver, Times: slices.Max(slices.Collect(maps.Values(g.by))), Last: model.AtMillis(g.last)})
	}
	slices.SortFunc(groups, func(a, b apitypes.ReportGroup) int {
		return cmp.Or(cmp.Compare(b.Times, a.Times), b.Last.Compare(a.Last.Time), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Receiver, b.Receiver))
	})
	r.Groups, r.Noisiest = len(groups), groups[:min(len(groups), maxNoisiest)]
	for _, f := range n.failed {
		r.Failed = append(r.Failed, *f)
	}
	slices.SortFunc(r.Failed, func(a, b apitypes.ReportFailure) int {
		return cmp.Or(cmp.Compare(b.Times, a.Times), cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Integration, b.Integration))
	})
}

func addReportSilences(r *apitypes.Report, all iter.Seq[*model.Silence], now model.Millis) {
	for s := range all {
		if s.State(now) == model.SilenceActive {
			r.Silences = append(r.Silences, apitypes.ReportSilence{ID: s.ID, Matchers: s.MatcherText(), CreatedBy: s.CreatedBy, Comment: s.Comment, EndsAt: model.AtMillis(s.EndsAt)})
		}
	}
	slices.SortFunc(r.Silences, func(a, b apitypes.ReportSilence) int {
		return cmp.Or(a.EndsAt.Compare(b.EndsAt.Time), cmp.Compare(a.ID, b.ID))
	})
	r.MoreSilences = max(0, len(r.Silences)-maxReportSilences)
	r.Silences = r.Silences[:len(r.Silences)-r.MoreSilences]
}
