// Package heartbeat raises the alert HeartbeatLost when something that should be heard
// regularly is not: an alert that always fires, or a job that calls.
//
// It owns what was heard when, and the decision that a heartbeat is lost. It must not know
// routes, receivers, the ledger or other nodes: it reads and writes the node's alert store.
//
// # State
//
// A heartbeat has a source for each combination of the values of its "by" labels. The last beat
// of each source is a marker in the alert store (alert.Marker). Nodes exchange and save that
// store, so a beat needs no quorum, reaches all nodes from any, and survives restarts.
//
// Each node decides by itself, and all raise the same alert, so it is notified once. The alert
// names the last beat before the loss, and only another beat ends it: a process that has just
// started does not.
//
// # No false loss
//
// A node counts by its monotonic clock, from when it learned of the last beat. It does not
// count the time in which its process stood still. After a start, or if they became overdue in
// that time, it gives sources time to be heard again.
//
// While it is cut off from the majority it waits three times as long: the beats may go to the
// others, or it may be the only survivor.
//
// Invariants: I21.
package heartbeat

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Options is what a Watcher works with. All are required.
type Options struct {
	Store *alert.Store
	// Raise puts an alert of this node into the store and into its groups.
	Raise func(alert.Alert)
	// Connected reports whether this node receives the alerts that the majority receives.
	Connected func() bool
	// Now is the wall clock.
	Now    func() time.Time
	Logger *slog.Logger
}

// MaxSources bounds the sources of one heartbeat. Further ones are not watched, and the log
// says so.
const MaxSources = 1000

// Why a heartbeat cannot be called or forgotten.
var (
	ErrUnknown   = errors.New("there is no such heartbeat: `tocsin heartbeat list` shows those that are watched")
	ErrNotCalled = errors.New("this heartbeat has matchers: it is heard by alerts, and cannot be called")
)

// Watcher watches the heartbeats of a configuration. It is safe for concurrent use.
type Watcher struct {
	opts    Options
	watched atomic.Pointer[[]*watched]

	// inbox is filled by updates of the store, also by those that are made under mu.
	inboxMu sync.Mutex
	inbox   inbox

	mu sync.Mutex // guards what follows
	// sources are by the hash of their marker; raised are the alerts that may still fire.
	sources map[model.AlertHash]*source
	raised  map[*alert.Record]struct{}
	// checked is when Check last ran, cutOffAt when it last found the node not connected.
	checked, cutOffAt time.Time
}

// inbox is what has changed since the last check. It is bounded by the size of the store.
type inbox struct {
	// own are markers and alerts of heartbeats; beats were posted to this node and match one.
	own, beats map[*alert.Record]struct{}
}

func newInbox() inbox {
	return inbox{make(map[*alert.Record]struct{}), make(map[*alert.Record]struct{})}
}

// watched is a heartbeat of the configuration.
type watched struct {
	*config.Heartbeat
	// since is when this process first checked it; sources counts those that were heard and are
	// not forgotten, full says that there were too many. Guarded by Watcher.mu.
	since   time.Time
	sources int
	full    bool
}

func (h *watched) called() bool { return h.Matchers.Empty() }

func (h *watched) matches(a *alert.Alert) bool {
	return !h.called() && h.Matchers.Match(a.Labels) && a.Name() != config.HeartbeatLost
}

// New makes a Watcher that watches nothing before Use. Make it before alerts are put into
// the store.
func New(opts Options) *Watcher {
	w := &Watcher{opts: opts, inbox: newInbox(), sources: make(map[model.AlertHash]*source), raised: make(map[*alert.Record]struct{})}
	w.watched.Store(new([]*watched))
	opts.Store.Subscribe(w.changed)
	return w
}

// changed notes the updates that concern heartbeats. Only a post to this node is a beat: what
// another node passes on may be old, and that node passes on its marker as well.
func (w *Watcher) changed(changes []alert.Change, from alert.Origin) {
	for _, c := range changes {
		switch a := c.New; {
		case c.Kind != alert.Refreshed && (a.IsMarker() || raisedHere(a)):
			w.inboxMu.Lock()
			w.inbox.own[c.Record] = struct{}{}
			w.inboxMu.Unlock()
		case from == alert.Posted && w.Hears(a) && !a.Resolved(w.opts.Now()):
			w.inboxMu.Lock()
			w.inbox.beats[c.Record] = struct{}{}
			w.inboxMu.Unlock()
		}
	}
}

// Hears reports whether a post of the alert is a beat.
func (w *Watcher) Hears(a *alert.Alert) bool {
	return slices.ContainsFunc(*w.watched.Load(), func(h *watched) bool { return h.matches(a) })
}

// Use watches these heartbeats from now on. Those that were watched before keep their counts.
func (w *Watcher) Use(heartbeats []config.Heartbeat) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := make([]*watched, len(heartbeats))
	for i := range heartbeats {
		all[i] = &watched{Heartbeat: &heartbeats[i]}
		if old := w.named(all[i].Name); old != nil {
			all[i].since = old.since
		}
	}
	w.watched.Store(&all)
	for _, s := range w.sources {
		w.adopt(s.marker)
	}
	if len(all) > 0 {
		// Markers may have come from nodes that had this configuration first.
		for r := range w.opts.Store.All() {
			if r.Load().IsMarker() {
				w.adopt(r)
			}
		}
	}
	w.countSources()
}

func (w *Watcher) named(name string) *watched {
	for _, h := range *w.watched.Load() {
		if h.Name == name {
			return h
		}
	}
	return nil
}

// Beat records that a heartbeat without matchers was called from an address. Like a post of
// alerts it waits for no disk and no other node. Errors: ErrUnknown, ErrNotCalled.
func (w *Watcher) Beat(name, from string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch h := w.named(name); {
	case h == nil:
		return fmt.Errorf("call %q: %w", name, ErrUnknown)
	case !h.called():
		return fmt.Errorf("call %q: %w", name, ErrNotCalled)
	default:
		w.write(sourceLabels(h.Heartbeat, alert.Labels{}), beat{heard, w.opts.Now(), from})
		return nil
	}
}

// hear records the beat of an alert that was posted.
func (w *Watcher) hear(h *watched, a *alert.Alert) {
	labels := sourceLabels(h.Heartbeat, a.Labels)
	if s := w.sources[labels.Hash()]; s == nil || s.beat.event != heard {
		if h.sources >= MaxSources {
			if !h.full {
				w.opts.Logger.Warn("heartbeat has too many sources, and new ones are not watched: use fewer labels in `by`", "heartbeat", h.Name, "limit", MaxSources)
			}
			h.full = true
			return
		}
		h.sources++
	}
	b := beat{event: heard, at: w.opts.Now()}
	if u, err := url.Parse(a.GeneratorURL); err == nil && u.Host != "" {
		b.from = u.Scheme + "://" + u.Host // the rest is a query, and may have a password
	}
	w.write(labels, b)
}

// Forget stops watching the sources of a heartbeat that have all of the labels, until they are
// heard again, and returns them. A heartbeat that has no source left is lost when none is heard
// in its time. Errors: ErrUnknown.
func (w *Watcher) Forget(name string, labels map[string]string) ([]model.Heartbeat, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var gone []model.Heartbeat
	for _, s := range w.sources {
		with := s.status().Labels
		maps.Copy(with, labels)
		if s.of.Name == name && s.watched() && maps.Equal(with, s.status().Labels) {
			gone = append(gone, s.status())
			w.write(s.marker.Load().Labels, beat{event: forgotten, at: w.opts.Now()})
		}
	}
	if len(gone) == 0 {
		return nil, fmt.Errorf("forget %q: %w", model.Heartbeat{Name: name, Labels: labels}.Source(), ErrUnknown)
	}
	if w.countSources(); w.named(name).sources == 0 {
		w.write(sourceLabels(w.named(name).Heartbeat, alert.Labels{}), beat{event: added, at: w.opts.Now()})
	}
	return sorted(gone), nil
}

// List returns all sources that are watched, ordered by name and labels.
func (w *Watcher) List() []model.Heartbeat {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []model.Heartbeat
	for _, s := range w.sources {
		if s.watched() {
			h := s.status()
			h.Lost = w.loss(s) != nil
			all = append(all, h)
		}
	}
	return sorted(all)
}

func sorted(all []model.Heartbeat) []model.Heartbeat {
	slices.SortFunc(all, func(a, b model.Heartbeat) int { return cmp.Compare(a.Source(), b.Source()) })
	return all
}

// Lost reports whether a source of the heartbeat is lost.
func (w *Watcher) Lost(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.sources {
		if s.of.Name == name && s.watched() && w.loss(s) != nil {
			return true
		}
	}
	return false
}
