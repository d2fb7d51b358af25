package heartbeat

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Options configures a Watcher. All fields are required.
type Options struct {
	Store *alert.Store
	// Raise stores and groups an alert that this node generated.
	Raise func(alert.Alert)
	// Connected reports whether this node is in contact with the majority, and so receives the same
	// alerts.
	Connected func() bool
	// Silences returns the IDs of the silences that mute the alert now. It must not call the Watcher.
	Silences func(*alert.Alert) []string
	// Now is the wall clock.
	Now    func() time.Time
	Logger *slog.Logger
}

// MaxSources is the maximum number of sources per heartbeat. Additional sources are not watched,
// and a warning is logged.
const MaxSources = 1000

// Errors of Beat and Forget.
var (
	ErrUnknown     = errors.New("there is no such heartbeat: `tocsin heartbeat list` shows those that are watched")
	errNotCallable = errors.New("this heartbeat has matchers: it is fed by alerts, and cannot be called")
)

// Watcher watches the heartbeats of a configuration. It is safe for concurrent use.
type Watcher struct {
	opts       Options
	heartbeats atomic.Pointer[[]*heartbeat]

	// inbox has its own lock, because the store also calls onStoreChange for updates that the
	// Watcher makes while it holds mu.
	inboxMu sync.Mutex
	inbox   inbox

	mu sync.Mutex // guards the fields below
	// sources is keyed by the hash of the marker. raised holds the HeartbeatLost alerts that may
	// still fire.
	sources map[model.AlertHash]*source
	raised  map[*alert.Record]struct{}
	// lastCheck is when Check last ran, and lastPartitioned is when it last found the node
	// disconnected.
	lastCheck, lastPartitioned time.Time
}

// inbox collects the records that change between two checks. It cannot grow larger than the store.
type inbox struct {
	// generated holds markers and HeartbeatLost alerts. beats holds alerts that were posted to this
	// node and match a heartbeat.
	generated, beats map[*alert.Record]struct{}
}

func newInbox() inbox {
	return inbox{make(map[*alert.Record]struct{}), make(map[*alert.Record]struct{})}
}

// heartbeat is the state of one configured heartbeat.
type heartbeat struct {
	config *config.Heartbeat
	// firstCheck is when this process first checked the heartbeat. sources counts the sources that
	// have sent a beat and are not forgotten. full is set once a source was ignored because of
	// MaxSources. All are guarded by Watcher.mu.
	firstCheck time.Time
	sources    int
	full       bool
}

func (h *heartbeat) isCallable() bool { return h.config.Matchers.Empty() }

func (h *heartbeat) matches(a *alert.Alert) bool {
	return !h.isCallable() && h.config.Matchers.Match(a.Labels) && a.Name() != config.HeartbeatLost
}

// New returns a Watcher that watches nothing until Apply. It must be called before any alert is
// stored.
func New(opts Options) *Watcher {
	w := &Watcher{opts: opts, inbox: newInbox(), sources: make(map[model.AlertHash]*source), raised: make(map[*alert.Record]struct{})}
	w.heartbeats.Store(new([]*heartbeat))
	opts.Store.Subscribe(w.onStoreChange)
	return w
}

// onStoreChange queues the updates that concern heartbeats. Only a post to this node counts as a
// beat. An alert from a peer may be old, and the peer's own marker records that beat anyway.
func (w *Watcher) onStoreChange(changes []alert.Change, from alert.Origin) {
	for _, c := range changes {
		switch a := c.New; {
		case c.Kind != alert.Refreshed && (a.IsMarker() || isOwnLostAlert(a)):
			w.inboxMu.Lock()
			w.inbox.generated[c.Record] = struct{}{}
			w.inboxMu.Unlock()
		case from == alert.Posted && w.IsBeat(a) && !a.Resolved(w.opts.Now()):
			w.inboxMu.Lock()
			w.inbox.beats[c.Record] = struct{}{}
			w.inboxMu.Unlock()
		}
	}
}

// Apply sets the heartbeats to watch. Heartbeats that were already watched keep their timers.
func (w *Watcher) Apply(heartbeats []config.Heartbeat) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := make([]*heartbeat, len(heartbeats))
	for i := range heartbeats {
		all[i] = &heartbeat{config: &heartbeats[i]}
		if old := w.find(all[i].config.Name); old != nil {
			all[i].firstCheck = old.firstCheck
		}
	}
	w.heartbeats.Store(&all)
	for _, s := range w.sources {
		w.trackMarker(s.marker)
	}
	if len(all) > 0 {
		// Nodes that applied this configuration earlier may already have sent markers for it.
		for r := range w.opts.Store.All() {
			if r.Load().IsMarker() {
				w.trackMarker(r)
			}
		}
	}
	w.countSources()
}

func (w *Watcher) find(name string) *heartbeat {
	for _, h := range *w.heartbeats.Load() {
		if h.config.Name == name {
			return h
		}
	}
	return nil
}

// Forget stops watching those sources of a heartbeat that have all the given labels, and returns
// them. A forgotten source is watched again after its next beat. If no source is left, the
// heartbeat as a whole is still declared lost unless a beat arrives in time. If no source matches,
// the error wraps ErrUnknown.
func (w *Watcher) Forget(name string, labels map[string]string) ([]model.Heartbeat, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var forgotten []model.Heartbeat
	for _, s := range w.sources {
		merged := s.status().Labels
		maps.Copy(merged, labels)
		if s.heartbeat.config.Name == name && s.isWatched() && maps.Equal(merged, s.status().Labels) {
			forgotten = append(forgotten, s.status())
			w.writeBeat(s.marker.Load().Labels, beat{event: eventForgotten, at: w.opts.Now()})
		}
	}
	if len(forgotten) == 0 {
		return nil, fmt.Errorf("forget %q: %w", model.Heartbeat{Name: name, Labels: labels}.Source(), ErrUnknown)
	}
	w.countSources()
	if w.find(name).sources == 0 {
		w.writeBeat(sourceLabels(w.find(name).config, alert.Labels{}), beat{event: eventAdded, at: w.opts.Now()})
	}
	return sortBySource(forgotten), nil
}

// List returns all watched sources, sorted by name and labels.
func (w *Watcher) List() []model.Heartbeat {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []model.Heartbeat
	for _, s := range w.sources {
		if s.isWatched() {
			h := s.status()
			if a := w.firingAlert(s); a != nil {
				h.Lost, h.Silenced = true, w.isExpected(a)
			}
			all = append(all, h)
		}
	}
	return sortBySource(all)
}

func sortBySource(all []model.Heartbeat) []model.Heartbeat {
	slices.SortFunc(all, func(a, b model.Heartbeat) int { return cmp.Compare(a.Source(), b.Source()) })
	return all
}

// Lost reports whether a source of the heartbeat is lost. It ignores a source whose HeartbeatLost
// alert has a silence of its own, because that loss is expected.
func (w *Watcher) Lost(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.sources {
		if s.heartbeat.config.Name != name || !s.isWatched() {
			continue
		}
		if a := w.firingAlert(s); a != nil && !w.isExpected(a) {
			return true
		}
	}
	return false
}

// Overdue reports whether a source of the heartbeat has been silent for too long, unless its loss is expected.
// Unlike a loss, that has no grace period after a start, so frequent restarts can't hide it.
func (w *Watcher) Overdue(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.sources {
		isLate := s.heartbeat.config.Name == name && s.isWatched() && time.Since(s.silentSince) >= s.timeout()
		if isLate && !w.isExpected(new(alert.FromLabels(s.lostLabels))) {
			return true
		}
	}
	return false
}
