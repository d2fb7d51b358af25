package report

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// Sources provides the data of a report.
type Sources struct {
	// Deliveries and Audit return entries, newest first. If Audit is nil, the report lists no
	// changes.
	Deliveries func(model.HistoryQuery) ([]model.Delivery, error)
	Audit      func(model.AuditQuery) ([]model.AuditEntry, error)
	Silences   iter.Seq[*model.Silence]
}

// Limits of a report.
const (
	maxNoisiest = 20
	maxSilences = 50
	maxChanges  = 50
	// The history is read in pages of pageSize entries, up to maxEntries.
	pageSize   = 1000
	maxEntries = 100_000
)

// Build returns the report for the period [since, until).
func Build(src Sources, since, until time.Time) (apitypes.Report, error) {
	r := apitypes.Report{Since: model.At(since), Until: model.At(until), Failed: []apitypes.ReportFailure{}, Silences: []apitypes.ReportSilence{}, Changes: []apitypes.ReportChange{}}
	n := counter{from: model.MillisOf(since), to: model.MillisOf(until), groups: make(map[receiverKey]*groupCount), failed: make(map[receiverKey]*apitypes.ReportFailure)}
	if err := n.read(src.Deliveries, &r); err != nil {
		return r, fmt.Errorf("read the notification history: %w", err)
	}
	n.fill(&r)
	addSilences(&r, src.Silences, n.to)
	if src.Audit == nil {
		return r, nil
	}
	entries, err := src.Audit(model.AuditQuery{Since: n.from, Until: n.to, Limit: maxChanges + 1})
	if err != nil {
		return r, fmt.Errorf("read the audit log: %w", err)
	}
	r.MoreChanges = len(entries) > maxChanges
	for i := range entries[:min(len(entries), maxChanges)] {
		a := &entries[i]
		r.Changes = append(r.Changes, apitypes.ReportChange{At: model.AtMillis(a.Stamp), Who: a.Who.Name, Action: a.Action, Target: a.Target, Outcome: a.Outcome, Detail: a.Detail})
	}
	return r, nil
}

// receiverKey identifies either a group or an integration within a receiver.
type receiverKey struct{ receiver, name string }

// groupCount counts the notifications of a group by integration.
type groupCount struct {
	byIntegration map[string]int
	last          model.Millis
}

// counter accumulates history entries, from newest to oldest.
type counter struct {
	from, to model.Millis
	groups   map[receiverKey]*groupCount
	failed   map[receiverKey]*apitypes.ReportFailure
	// hasLaterSuccess holds the integrations that succeeded after the entry being counted.
	hasLaterSuccess map[receiverKey]bool
}

// read counts history entries, newest first, until it reaches the start of the period.
func (n *counter) read(deliveries func(model.HistoryQuery) ([]model.Delivery, error), r *apitypes.Report) error {
	n.hasLaterSuccess = make(map[receiverKey]bool)
	q := model.HistoryQuery{NoPings: true, Limit: pageSize}
	for range maxEntries / pageSize {
		entries, err := deliveries(q)
		if err != nil {
			return err
		}
		for i := range entries {
			d := &entries[i]
			if d.Seq != 0 && d.Stamp < n.from {
				return nil
			}
			if d.At >= n.from && d.At < n.to {
				n.count(d, r)
			}
		}
		if len(entries) < pageSize || entries[len(entries)-1].Seq == 0 {
			return nil
		}
		q.Before = entries[len(entries)-1].Seq
	}
	r.Truncated = true
	return nil
}

func (n *counter) count(d *model.Delivery, r *apitypes.Report) {
	integration := receiverKey{d.Key.Receiver, d.Key.Integration}
	if d.Outcome != model.OutcomeSent {
		f := n.failed[integration]
		if f == nil {
			f = &apitypes.ReportFailure{Receiver: integration.receiver, Integration: integration.name, Last: model.AtMillis(d.At), Error: d.Error, Works: n.hasLaterSuccess[integration]}
			n.failed[integration] = f
		}
		f.Times++
		return
	}
	n.hasLaterSuccess[integration] = true
	if d.Firing == 0 {
		r.Resolved++
		return
	}
	r.Firing++
	group := receiverKey{d.Key.Receiver, d.Key.Group}
	g := n.groups[group]
	if g == nil {
		g = &groupCount{byIntegration: make(map[string]int)}
		n.groups[group] = g
	}
	g.byIntegration[d.Key.Integration]++
	g.last = max(g.last, d.At)
}

// fill stores the totals in r, highest counts first.
func (n *counter) fill(r *apitypes.Report) {
	groups := make([]apitypes.ReportGroup, 0, len(n.groups))
	for key, g := range n.groups {
		groups = append(groups, apitypes.ReportGroup{Group: key.name, Receiver: key.receiver, Times: slices.Max(slices.Collect(maps.Values(g.byIntegration))), Last: model.AtMillis(g.last)})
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

func addSilences(r *apitypes.Report, all iter.Seq[*model.Silence], now model.Millis) {
	for s := range all {
		if s.State(now) == model.SilenceActive {
			r.Silences = append(r.Silences, apitypes.ReportSilence{ID: s.ID, Matchers: s.MatcherText(), CreatedBy: s.CreatedBy, Comment: s.Comment, EndsAt: model.AtMillis(s.EndsAt)})
		}
	}
	slices.SortFunc(r.Silences, func(a, b apitypes.ReportSilence) int {
		return cmp.Or(a.EndsAt.Compare(b.EndsAt.Time), cmp.Compare(a.ID, b.ID))
	})
	r.MoreSilences = max(0, len(r.Silences)-maxSilences)
	r.Silences = r.Silences[:len(r.Silences)-r.MoreSilences]
}
