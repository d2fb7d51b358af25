package event

import (
	"iter"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Kind is the kind of a Change.
type Kind uint8

// The kinds of changes.
const (
	// Received means that the alert was posted from the address By.
	Received Kind = iota + 1
	// Resolved means that its source resolved the alert.
	Resolved
	// TimedOut means that its source stopped sending the alert.
	TimedOut
	// Silenced means that the silence with the ID By mutes the alert.
	Silenced
	// Inhibited means that the alert with the labels Source inhibits it. By explains the rule.
	Inhibited
	// Muted means that the time intervals in By mute the alert.
	Muted
	// Unmuted means that nothing mutes the alert any longer.
	Unmuted
)

// Change is one state change of an alert.
type Change struct {
	Kind Kind
	// At is the time of the change. StartsAt is when the alert started to fire.
	At, StartsAt time.Time
	Hash         model.AlertHash
	Labels       alert.Labels
	By           string
	Source       alert.Labels
	// Receiver and Group, a ledger key, identify the group that observed the change. They are empty
	// if it affects all groups.
	Receiver, Group string
}

// size estimates the bytes that the change retains. Labels and the group key count in full even if
// they are shared, because the change may outlive the alert.
func (c *Change) size() int {
	return 200 + len(c.By) + len(c.Group) + c.Labels.Size() + c.Source.Size()
}

// Limits of a History.
const (
	// HistoryRetention is how long a change is kept.
	HistoryRetention = 24 * time.Hour
	maxBytes         = 16 << 20
)

// History holds the recent state changes of a node's alerts. It is safe for concurrent use, and a
// nil History records nothing.
type History struct {
	now     func() time.Time
	dropped prometheus.Counter

	mu sync.Mutex // guards the fields below
	// chunks holds the changes, oldest first. Entries are never modified, so readers need the lock
	// only to copy the list.
	pages []page
	bytes int
	// No change after since is missing. lastPost and lastPostFrom describe the latest post of
	// alerts.
	since, last time.Time
	from        string
}

// chunk is a batch of changes that are dropped together.
type page struct {
	changes []entry
	bytes   int
}

// entry stores a Change in a third of its size, because nearly every alert has one.
type entry struct {
	at, began int64
	hash      model.AlertHash
	labels    alert.Labels
	*cause
}

// cause holds the fields that the changes of one post or one group share.
type cause struct {
	kind                Kind
	by, receiver, group string
	source              alert.Labels
}

func (p *page) add(c *Change) {
	var o *cause
	if n := len(p.changes); n > 0 {
		o = p.changes[n-1].cause
	}
	if o == nil || o.kind != c.Kind || o.by != c.By || o.receiver != c.Receiver || o.group != c.Group || !o.source.Equal(c.Source) {
		o = &cause{c.Kind, c.By, c.Receiver, c.Group, c.Source}
	}
	p.changes = append(p.changes, entry{alert.Nanos(c.At), alert.Nanos(c.StartsAt), c.Hash, c.Labels, o})
}

func (e *entry) change() Change {
	return Change{
		Kind: e.kind, At: alert.Time(e.at), StartsAt: alert.Time(e.began), Hash: e.hash, Labels: e.labels,
		By: e.by, Source: e.source, Receiver: e.receiver, Group: e.group,
	}
}

const pageLength = 128

// NewHistory returns an empty History. r may be nil.
func NewHistory(now func() time.Time, r prometheus.Registerer) *History {
	return &History{now: now, since: now(), dropped: promauto.With(r).NewCounter(prometheus.CounterOpts{
		Name: "tocsin_alert_changes_dropped_total",
		Help: "State changes of alerts that this node dropped early because its history was full.",
	})}
}

// Add records a change. It does no I/O.
func (m *History) Add(c Change) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := len(m.pages); n == 0 || len(m.pages[n-1].changes) == pageLength {
		m.forget()
		m.pages = append(m.pages, page{changes: make([]entry, 0, pageLength)})
	}
	p, size := &m.pages[len(m.pages)-1], c.size()
	p.add(&c)
	p.bytes += size
	m.bytes += size
}

// trim drops the oldest chunks while they are too old or the history is too large. The caller must
// hold h.mu.
func (m *History) forget() {
	old := m.now().Add(-HistoryRetention)
	for len(m.pages) > 0 {
		p := m.pages[0]
		newest := alert.Time(p.changes[len(p.changes)-1].at)
		if m.bytes <= maxBytes && newest.After(old) {
			return
		}
		if newest.After(old) {
			m.dropped.Add(float64(len(p.changes)))
		}
		if newest.After(m.since) {
			m.since = newest
		}
		m.bytes -= p.bytes
		m.pages[0] = page{}
		m.pages = m.pages[1:]
	}
}

// All yields the changes of the last 24 hours, in the order in which they were added.
func (m *History) All() iter.Seq[Change] {
	return func(yield func(Change) bool) {
		if m == nil {
			return
		}
		m.mu.Lock()
		pages := append([]page(nil), m.pages...)
		m.mu.Unlock()
		old := m.now().Add(-HistoryRetention)
		for _, p := range pages {
			for i := range p.changes {
				if c := p.changes[i].change(); c.At.After(old) && !yield(c) {
					return
				}
			}
		}
	}
}

// Since returns the time from which the history is complete.
func (m *History) Since() time.Time {
	if m == nil {
		return time.Time{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if old := m.now().Add(-HistoryRetention); m.since.Before(old) {
		return old
	}
	return m.since
}

// AddPost records the firing alerts that a post from the given address brought: new alerts, alerts
// that fire again, and alerts that only other nodes had received so far.
func (m *History) AddPost(from string, res *alert.PutResult) {
	if m == nil {
		return
	}
	now := m.now()
	m.mu.Lock()
	m.last, m.from = now, from
	m.mu.Unlock()
	came := func(a *alert.Alert) {
		if !a.Resolved(now) {
			m.Add(Change{Kind: Received, At: now, StartsAt: alert.Time(a.StartsAt), Hash: a.Hash, Labels: a.Labels, By: from})
		}
	}
	for _, c := range res.Changes {
		if c.Old == nil || c.Old.Resolved(now) {
			came(c.New)
		}
	}
	for _, r := range res.Confirmed {
		came(r.Load())
	}
}

// LastPost returns the time and the source address of the latest post to this node. The time is
// zero if there was none since the start.
func (m *History) LastPost() (at time.Time, from string) {
	if m == nil {
		return time.Time{}, ""
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.last, m.from
}

// AddEnd records that an alert ended. kind is Resolved or TimedOut.
func (m *History) AddEnd(kind Kind, at time.Time, a *alert.Alert) {
	m.Add(Change{Kind: kind, At: at, StartsAt: alert.Time(a.StartsAt), Hash: a.Hash, Labels: a.Labels})
}
