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

// Kind says what changed.
type Kind uint8

// The kinds.
const (
	// Received: it came from the address By.
	Received Kind = iota + 1
	// Resolved: its source said that it is over. TimedOut: its source stopped sending it.
	Resolved
	TimedOut
	// Silenced: By is the ID of the silence. Inhibited: By says by which rule, and Source are
	// the labels of the alert that inhibits it. Muted: By are the time intervals.
	Silenced
	Inhibited
	Muted
	// Unmuted: nothing mutes it any more.
	Unmuted
)

// Change is one change of an alert. It is immutable.
type Change struct {
	Kind Kind
	// At is when it changed, Began when the alert began to fire.
	At, StartsAt time.Time
	Hash         model.AlertHash
	Labels       alert.Labels
	By           string
	Source       alert.Labels
	// Receiver and Group, the ledger's key, are those of the group that noticed it; empty if
	// the change concerns all groups.
	Receiver, Group string
}

// size is about how many bytes the change takes. Labels and the group are counted as if no
// other change had the same: it may keep those of alerts that are gone.
func (c *Change) size() int {
	return 200 + len(c.By) + len(c.Group) + c.Labels.Size() + c.Source.Size()
}

// The bounds of a History.
const (
	// HistoryRetention is how long a change is remembered.
	HistoryRetention = 24 * time.Hour
	maxBytes         = 16 << 20
)

// History is the changes of a node. A nil one remembers nothing. It is safe for concurrent use.
type History struct {
	now     func() time.Time
	dropped prometheus.Counter

	mu sync.Mutex // guards what follows
	// pages are the changes, oldest first. What is in a page never changes, so readers need
	// the lock only for the list.
	pages []page
	bytes int
	// since is from when on nothing is missing. from and last are of the newest post of alerts.
	since, last time.Time
	from        string
}

// page is some changes that are forgotten together.
type page struct {
	changes []entry
	bytes   int
}

// entry is a Change in a third of its size: there is one for nearly every alert.
type entry struct {
	at, began int64
	hash      model.AlertHash
	labels    alert.Labels
	*cause
}

// cause is what the changes of one post or one group share.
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

// NewHistory makes an empty History.
func NewHistory(now func() time.Time, r prometheus.Registerer) *History {
	return &History{now: now, since: now(), dropped: promauto.With(r).NewCounter(prometheus.CounterOpts{
		Name: "tocsin_alert_changes_dropped_total",
		Help: "Changes of alerts that this node forgot before their time, because there were too many.",
	})}
}

// Add remembers a change. It waits for nothing but memory.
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

// forget drops pages that are too old, or too many. The caller holds the lock.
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

// All are the changes of the last 24 hours, in the order in which they were noted.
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

// Since is from when on no change is missing.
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

// AddPost notes which alerts a post from this address brought: new ones, those that fire
// again, and those that only other nodes had got before.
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

// LastPost is when alerts were posted to this node last, and from which address; the zero
// time if none were since its start.
func (m *History) LastPost() (at time.Time, from string) {
	if m == nil {
		return time.Time{}, ""
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.last, m.from
}

// AddEnd notes that an alert resolved, or timed out.
func (m *History) AddEnd(kind Kind, at time.Time, a *alert.Alert) {
	m.Add(Change{Kind: kind, At: at, StartsAt: alert.Time(a.StartsAt), Hash: a.Hash, Labels: a.Labels})
}
