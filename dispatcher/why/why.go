// Package why explains why somebody was notified of an alert, or why no one was: one story in
// the order of time, with what comes next. The pages, the API and the command line show the
// same one.
//
// It decides nothing. What holds an alert back now and what comes next is asked of the
// dispatcher, which decides both; what was sent is in the delivery history, and what else
// changed in event.History. Here are the words, and which of them make up a story.
package why

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"iter"
	"log/slog"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Dispatcher knows where alerts stand, who was notified and who will be.
// *dispatcher.Dispatcher is one.
type Dispatcher interface {
	Groups(dispatcher.GroupFilter) []dispatcher.GroupView
	Outlook(*dispatcher.GroupView) []dispatcher.Outlook
	Escalations(*dispatcher.GroupView) []dispatcher.Escalation
	// MutingIntervals returns the time intervals that mute a route now, and until when.
	MutingIntervals(*route.Route) (by []string, until time.Time)
	// InhibitedBy returns the alert that inhibits another, and the number of the rule.
	InhibitedBy(*alert.Alert) (by *alert.Alert, rule int, ok bool)
	RunningConfig() dispatcher.RunningConfig
}

// Options are what a Explainer is made of. All but Changes, Losses and Teams are needed.
type Options struct {
	Dispatcher Dispatcher
	// Silence finds a silence by its ID.
	Silence func(id string) (*model.Silence, bool)
	// Acks returns who works on an alert at a time, the newest first.
	Acks func(*alert.Alert, time.Time) []*model.Ack
	// Notes returns the notes of the group with this GroupID, the oldest first.
	Notes func(group string) []*model.Note
	// Teams are those of the running configuration.
	Teams func() config.Teams
	// History returns notifications, newest first.
	History func(model.HistoryQuery) ([]model.Delivery, error)
	// Entries are what the cluster knows of each receiver.
	Entries func() iter.Seq[*model.Entry]
	Changes *event.History
	// Losses returns the posted alerts that this node recently dropped or repaired.
	Losses func() []model.Loss
	Status func() model.Status
	Logger *slog.Logger
	Now    func() time.Time
}

// Explainer builds the stories. It is safe for concurrent use.
type Explainer struct{ opts Options }

// New makes a Explainer.
func New(o Options) *Explainer { return &Explainer{o} }

// Group is a group of alerts with what decides its place among others.
type Group struct {
	*dispatcher.GroupView
	// Lead is the alert that stands for the group: the newest of the worst.
	Lead     *dispatcher.GroupedAlert
	Severity alert.Severity
	// Shown counts the alerts of the kind that the lead is of: firing ones, unless all
	// are held back.
	Shown int
	Held  bool
}

// NewGroup makes a Group of a view that has alerts.
func NewGroup(v *dispatcher.GroupView) Group {
	g := Group{GroupView: v, Held: true}
	for i := range v.Alerts {
		g.Held = g.Held && StateOf(&v.Alerts[i]) != Firing
	}
	for i := range v.Alerts {
		a := &v.Alerts[i]
		if !g.Held && StateOf(a) != Firing {
			continue
		}
		g.Shown++
		s := SeverityOf(a)
		if g.Lead == nil || s < g.Severity || s == g.Severity && a.StartsAt > g.Lead.StartsAt {
			g.Lead, g.Severity = a, s
		}
	}
	return g
}

// SeverityOf is how bad an alert is.
func SeverityOf(a *dispatcher.GroupedAlert) alert.Severity {
	return alert.ParseSeverity(a.Labels.Get(alert.SeverityLabel))
}

// The states of an alert, as people say them.
const (
	Firing    = "firing"
	Inhibited = "inhibited"
	Muted     = "muted"
	Silenced  = "silenced"
)

// StateOf names the first reason why no one is notified, in the order in which the
// dispatcher looks for them.
func StateOf(a *dispatcher.GroupedAlert) string {
	switch s := a.Status; {
	case s.State != dispatcher.StateSuppressed:
		return Firing
	case len(s.InhibitedBy) > 0:
		return Inhibited
	case len(s.MutedBy) > 0:
		return Muted
	default:
		return Silenced
	}
}

// Name is the alertname that all alerts of the group have; empty if they differ.
func (g *Group) Name() string { return g.Labels.Get("alertname") }

// GroupID names a group in addresses: a receiver and a key of the ledger. Acknowledgement
// links use it, so a sender must not be able to construct a group with the ID of another.
func GroupID(receiver, ledgerKey string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(receiver+"\xff"+ledgerKey)))
}

// ID is the group's GroupID.
func (g *Group) ID() string { return GroupID(g.Receiver, g.LedgerKey) }

// ByUrgency is the order of lists: groups that notify somebody, the worst, the newest.
func ByUrgency(a, b *Group) int { return cmp.Or(a.rank().Compare(b.rank()), cmp.Compare(a.Key, b.Key)) }

func (g *Group) rank() alert.Rank {
	return alert.Rank{Muted: g.Held, Severity: g.Severity, StartsAt: g.Lead.StartsAt}
}
