package statelog

import (
	"iter"
	"maps"
	"slices"
	"strings"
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
	// Received means that the alert was posted. Change.By is the sender's address, or the result
	// of Forwarder.
	Received Kind = iota + 1
	// Resolved means that the sender resolved the alert.
	Resolved
	// TimedOut means that the sender stopped posting the alert.
	TimedOut
	// Silenced means that a silence mutes the alert. Change.By is the silence's ID.
	Silenced
	// Inhibited means that another alert inhibits the alert. Change.Source holds that alert's
	// labels, and Change.By explains the rule.
	Inhibited
	// Muted means that time intervals mute the alert. Change.By lists their names.
	Muted
	// Unmuted means that nothing mutes the alert any longer.
	Unmuted
)

const forwarderSeparator = " at "

// Forwarder returns the Change.By for alerts that the named cluster forwarded from an address.
func Forwarder(cluster, address string) string { return cluster + forwarderSeparator + address }

// CutForwarder is the inverse of Forwarder. ok is false if by is a plain address.
func CutForwarder(by string) (cluster, address string, ok bool) {
	i := strings.LastIndex(by, forwarderSeparator)
	if i < 0 {
		return "", by, false
	}
	return by[:i], by[i+len(forwarderSeparator):], true
}

// Change is one state change of an alert.
type Change struct {
	Kind Kind
	// Outside is set for Muted if By names the route's active time intervals.
	Outside bool
	// At is the time of the change. StartsAt is when the alert started to fire.
	At, StartsAt time.Time
	Hash         model.AlertHash
	Labels       alert.Labels
	By           string
	Source       alert.Labels
	// Receiver and Group identify the group that observed the change; Group is its ledger key. They
	// are empty if the change affects all groups.
	Receiver, Group string
}

// size estimates the bytes that the change retains. Labels and the group key count in full even if
// they are shared, because the change may outlive the alert.
func (c *Change) size() int {
	return 200 + len(c.By) + len(c.Group) + c.Labels.Size() + c.Source.Size()
}

// Limits of a Log.
const (
	// Retention is how long a change is kept.
	Retention = 24 * time.Hour
	maxBytes  = 16 << 20
)

// Log holds the recent state changes of a node's alerts. It is safe for concurrent use, and a
// nil Log records nothing.
type Log struct {
	now     func() time.Time
	dropped prometheus.Counter

	mu sync.Mutex // guards the fields below
	// chunks holds the changes, oldest first. Entries are never modified, so readers need the lock
	// only to copy the list.
	chunks []chunk
	bytes  int
	// completeSince is the time from which the log is complete. lastPost and lastPostFrom
	// describe the latest post of alerts.
	completeSince, lastPost time.Time
	lastPostFrom            string
}

// chunk is a batch of changes that are dropped together.
type chunk struct {
	changes []entry
	bytes   int
}

// entry is the compact form of a Change, at a third of its size. The size matters because nearly
// every alert has a change.
type entry struct {
	at, startsAt int64
	hash         model.AlertHash
	labels       alert.Labels
	cause        *cause
}

// cause holds the fields that the changes of one post or one group share.
type cause struct {
	kind                Kind
	outside             bool
	by, receiver, group string
	source              alert.Labels
}

func (p *chunk) add(c *Change) {
	var shared *cause
	if n := len(p.changes); n > 0 {
		shared = p.changes[n-1].cause
	}
	if shared == nil || !shared.isCauseOf(c) {
		shared = &cause{c.Kind, c.Outside, c.By, c.Receiver, c.Group, c.Source}
	}
	p.changes = append(p.changes, entry{alert.Nanos(c.At), alert.Nanos(c.StartsAt), c.Hash, c.Labels, shared})
}

func (s *cause) isCauseOf(c *Change) bool {
	sameAction := s.kind == c.Kind && s.outside == c.Outside && s.by == c.By
	sameGroup := s.receiver == c.Receiver && s.group == c.Group
	return sameAction && sameGroup && s.source.Equal(c.Source)
}

func (e *entry) change() Change {
	return Change{
		Kind: e.cause.kind, At: alert.Time(e.at), StartsAt: alert.Time(e.startsAt), Hash: e.hash, Labels: e.labels,
		By: e.cause.by, Outside: e.cause.outside, Source: e.cause.source, Receiver: e.cause.receiver, Group: e.cause.group,
	}
}

const chunkLength = 128

// New returns an empty Log. r may be nil.
func New(now func() time.Time, r prometheus.Registerer) *Log {
	return &Log{now: now, completeSince: now(), dropped: promauto.With(r).NewCounter(prometheus.CounterOpts{
		Name: "tocsin_alert_changes_dropped_total",
		Help: "State changes of alerts that this node dropped early because its history was full.",
	})}
}

// Add records a change. It does no I/O.
func (l *Log) Add(c Change) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.chunks); n == 0 || len(l.chunks[n-1].changes) == chunkLength {
		l.trim()
		l.chunks = append(l.chunks, chunk{changes: make([]entry, 0, chunkLength)})
	}
	p, size := &l.chunks[len(l.chunks)-1], c.size()
	p.add(&c)
	p.bytes += size
	l.bytes += size
}

// trim drops the oldest chunks while they are too old or the log is too large. The caller must
// hold l.mu.
func (l *Log) trim() {
	cutoff := l.now().Add(-Retention)
	for len(l.chunks) > 0 {
		p := l.chunks[0]
		newest := alert.Time(p.changes[len(p.changes)-1].at)
		if l.bytes <= maxBytes && newest.After(cutoff) {
			return
		}
		if newest.After(cutoff) {
			l.dropped.Add(float64(len(p.changes)))
		}
		if newest.After(l.completeSince) {
			l.completeSince = newest
		}
		l.bytes -= p.bytes
		l.chunks[0] = chunk{}
		l.chunks = l.chunks[1:]
	}
}

// All yields the changes of the last 24 hours, in the order in which they were added.
func (l *Log) All() iter.Seq[Change] { return l.filter(func(*entry) bool { return true }) }

// Of is like All, but yields only the changes of the given alerts.
func (l *Log) Of(alerts model.AlertSet) iter.Seq[Change] {
	var mayHave [4096]bool // rules out most entries faster than a search
	for _, h := range alerts {
		mayHave[h%4096] = true
	}
	return l.filter(func(e *entry) bool { return mayHave[e.hash%4096] && alerts.Has(e.hash) })
}

// With is like All, but yields only the changes of the alerts that have all of the labels.
func (l *Log) With(ls alert.Labels) iter.Seq[Change] {
	values := slices.Collect(maps.Values(ls.Map()))
	return l.filter(func(e *entry) bool {
		// A search of the text rules out most entries sooner.
		return !slices.ContainsFunc(values, func(v string) bool { return !e.labels.Mentions(v) }) && e.labels.HasAll(ls)
	})
}

// InGroups is like All, but yields only the changes that the selected groups have observed.
func (l *Log) InGroups(selects func(receiver, group string) bool) iter.Seq[Change] {
	return l.filter(func(e *entry) bool { return e.cause.group != "" && selects(e.cause.receiver, e.cause.group) })
}

func (l *Log) filter(keep func(*entry) bool) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		if l == nil {
			return
		}
		l.mu.Lock()
		chunks := append([]chunk(nil), l.chunks...)
		l.mu.Unlock()
		cutoff := alert.Nanos(l.now().Add(-Retention))
		for _, p := range chunks {
			for i := range p.changes {
				if e := &p.changes[i]; e.at > cutoff && keep(e) && !yield(e.change()) {
					return
				}
			}
		}
	}
}

// Since returns the time from which the log is complete.
func (l *Log) Since() time.Time {
	if l == nil {
		return time.Time{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if cutoff := l.now().Add(-Retention); l.completeSince.Before(cutoff) {
		return cutoff
	}
	return l.completeSince
}

// AddPost records the firing alerts that a post from the given address introduced. These are new
// alerts, alerts that fire again, and alerts that so far had only been posted to other nodes.
func (l *Log) AddPost(from string, res *alert.PutResult) {
	if l == nil {
		return
	}
	now := l.now()
	l.mu.Lock()
	l.lastPost, l.lastPostFrom = now, from
	l.mu.Unlock()
	addReceived := func(a *alert.Alert) {
		if !a.Resolved(now) {
			l.Add(Change{Kind: Received, At: now, StartsAt: alert.Time(a.StartsAt), Hash: a.Hash, Labels: a.Labels, By: from})
		}
	}
	for _, c := range res.Changes {
		if c.Old == nil || c.Old.Resolved(now) {
			addReceived(c.New)
		}
	}
	for _, r := range res.Confirmed {
		addReceived(r.Load())
	}
}

// LastPost returns the time and the source address of the latest post to this node. The time is
// zero if there was none since the start.
func (l *Log) LastPost() (at time.Time, from string) {
	if l == nil {
		return time.Time{}, ""
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastPost, l.lastPostFrom
}

// AddEnd records that an alert ended. kind is Resolved or TimedOut.
func (l *Log) AddEnd(kind Kind, at time.Time, a *alert.Alert) {
	l.Add(Change{Kind: kind, At: at, StartsAt: alert.Time(a.StartsAt), Hash: a.Hash, Labels: a.Labels})
}
