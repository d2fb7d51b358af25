// Package report counts what happened in a time such as a shift: who was notified of what
// and how often, what failed, which silences are active, and who changed what.
//
// It owns the counting, for the command line and for the pages. It reads what the cluster
// keeps, and must not know how its numbers are shown.
package report

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Sources are what a report is made of.
type Sources struct {
	// Deliveries and Audit return rows, newest first. Without Audit no changes are reported.
	Deliveries func(model.HistoryQuery) ([]model.Delivery, error)
	Audit      func(model.AuditQuery) ([]model.AuditRow, error)
	Silences   iter.Seq[*model.Silence]
}

// Report is what happened from Since to Until.
type Report struct {
	Since model.Time `json:"since"`
	Until model.Time `json:"until"`
	// Firing and Resolved count the notifications that were sent, by what they said.
	Firing   int `json:"firing"`
	Resolved int `json:"resolved"`
	// Groups counts the groups that somebody was notified of as firing. Noisiest are those
	// with the most notifications.
	Groups   int     `json:"groups"`
	Noisiest []Group `json:"noisiest"`
	// Failed are the integrations that did not take all notifications.
	Failed []Failure `json:"failed"`
	// Silences are those that are active at Until, the next to expire first.
	Silences     []Silence `json:"silences"`
	MoreSilences int       `json:"more_silences,omitempty"`
	// Changes are what people did, newest first.
	Changes     []Change `json:"changes"`
	MoreChanges bool     `json:"more_changes,omitempty"`
	// Truncated: there were more notifications than are counted, and older ones are left out.
	Truncated bool `json:"truncated,omitempty"`
}

// Group is a group with how often a receiver was notified that it fires.
type Group struct {
	Group    string `json:"group"`
	Receiver string `json:"receiver"`
	// Times counts a notification once, however many integrations the receiver has.
	Times int        `json:"times"`
	Last  model.Time `json:"last"`
}

// Failure is an integration with notifications that did not get through at once.
type Failure struct {
	Receiver    string     `json:"receiver"`
	Integration string     `json:"integration"`
	Times       int        `json:"times"`
	Last        model.Time `json:"last"`
	Error       string     `json:"error,omitempty"`
	// Works: a later notification was taken.
	Works bool `json:"works"`
}

// Silence is an active silence.
type Silence struct {
	ID        string     `json:"id"`
	Matchers  string     `json:"matchers"`
	CreatedBy string     `json:"created_by"`
	Comment   string     `json:"comment"`
	EndsAt    model.Time `json:"ends_at"`
}

// Change is what somebody did.
type Change struct {
	At      model.Time `json:"at"`
	Who     string     `json:"who"`
	Action  string     `json:"action"`
	Target  string     `json:"target,omitempty"`
	Outcome string     `json:"outcome"`
	Detail  string     `json:"detail,omitempty"`
}

// The bounds of a report.
const (
	maxNoisiest = 20
	maxSilences = 50
	maxChanges  = 50
	// pageRows are read at a time, and maxRows in all.
	pageRows = 1000
	maxRows  = 100_000
)

// Make counts what happened between two times.
func Make(from Sources, since, until time.Time) (Report, error) {
	r := Report{Since: model.At(since), Until: model.At(until), Failed: []Failure{}, Silences: []Silence{}, Changes: []Change{}}
	n := counting{from: model.Millis(since.UnixMilli()), to: model.Millis(until.UnixMilli()), groups: make(map[place]*groupCount), failed: make(map[place]*Failure)}
	if err := n.read(from.Deliveries, &r); err != nil {
		return r, fmt.Errorf("read the notification history: %w", err)
	}
	n.result(&r)
	r.addSilences(from.Silences, n.to)
	if from.Audit == nil {
		return r, nil
	}
	rows, err := from.Audit(model.AuditQuery{Since: n.from, Until: n.to, Limit: maxChanges + 1})
	if err != nil {
		return r, fmt.Errorf("read the audit: %w", err)
	}
	r.MoreChanges = len(rows) > maxChanges
	for i := range rows[:min(len(rows), maxChanges)] {
		a := &rows[i]
		r.Changes = append(r.Changes, Change{At: model.AtMillis(a.Stamp), Who: a.Who.Name, Action: a.Action, Target: a.Target, Outcome: a.Outcome, Detail: a.Detail})
	}
	return r, nil
}

// place is a receiver with one of its groups, or of its integrations.
type place struct{ receiver, of string }

// groupCount counts the notifications of a group by integration.
type groupCount struct {
	by   map[string]int
	last model.Millis
}

// counting is what is known after some rows.
type counting struct {
	from, to model.Millis
	groups   map[place]*groupCount
	failed   map[place]*Failure
	// works are the integrations that took something later than what is read now.
	works map[place]bool
}

// read counts the rows of the history, from the newest to the first that is too old.
func (n *counting) read(deliveries func(model.HistoryQuery) ([]model.Delivery, error), r *Report) error {
	n.works = make(map[place]bool)
	q := model.HistoryQuery{NoPings: true, Limit: pageRows}
	for range maxRows / pageRows {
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

func (n *counting) count(d *model.Delivery, r *Report) {
	to := place{d.Key.Receiver, d.Key.Integration}
	if d.Outcome != model.OutcomeSent {
		f := n.failed[to]
		if f == nil {
			f = &Failure{Receiver: to.receiver, Integration: to.of, Last: model.AtMillis(d.At), Error: d.Error, Works: n.works[to]}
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
	group := place{d.Key.Receiver, d.Key.Group}
	g := n.groups[group]
	if g == nil {
		g = &groupCount{by: make(map[string]int)}
		n.groups[group] = g
	}
	g.by[d.Key.Integration]++
	g.last = max(g.last, d.At)
}

// result lists what was counted, the most first.
func (n *counting) result(r *Report) {
	groups := make([]Group, 0, len(n.groups))
	for at, g := range n.groups {
		groups = append(groups, Group{Group: at.of, Receiver: at.receiver, Times: slices.Max(slices.Collect(maps.Values(g.by))), Last: model.AtMillis(g.last)})
	}
	slices.SortFunc(groups, func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.Times, a.Times), b.Last.Compare(a.Last.Time), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Receiver, b.Receiver))
	})
	r.Groups, r.Noisiest = len(groups), groups[:min(len(groups), maxNoisiest)]
	for _, f := range n.failed {
		r.Failed = append(r.Failed, *f)
	}
	slices.SortFunc(r.Failed, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(b.Times, a.Times), cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Integration, b.Integration))
	})
}

func (r *Report) addSilences(all iter.Seq[*model.Silence], now model.Millis) {
	for s := range all {
		if s.State(now) == model.SilenceActive {
			r.Silences = append(r.Silences, Silence{ID: s.ID, Matchers: s.MatcherText(), CreatedBy: s.CreatedBy, Comment: s.Comment, EndsAt: model.AtMillis(s.EndsAt)})
		}
	}
	slices.SortFunc(r.Silences, func(a, b Silence) int {
		return cmp.Or(a.EndsAt.Compare(b.EndsAt.Time), cmp.Compare(a.ID, b.ID))
	})
	r.MoreSilences = max(0, len(r.Silences)-maxSilences)
	r.Silences = r.Silences[:len(r.Silences)-r.MoreSilences]
}
