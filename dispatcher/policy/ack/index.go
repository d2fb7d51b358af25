package ack

import (
	"cmp"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// RecordView is an immutable snapshot of the replicated records.
type RecordView interface {
	// RecordRev returns a number that changes whenever a record changes.
	RecordRev() uint64
	Records(model.RecordKind) iter.Seq[model.Record]
}

// Index finds the acknowledgements of an alert in the latest view. It is safe for concurrent use.
type Index struct {
	view   func() RecordView
	logger *slog.Logger

	mu     sync.Mutex // held while the snapshot is rebuilt
	latest atomic.Pointer[snapshot]
}

// snapshot holds the acknowledgements of one revision.
type snapshot struct {
	rev uint64
	// byAlert holds the acknowledgements of each alert, newest first.
	byAlert map[model.AlertHash][]*model.Ack
	byID    map[string]*model.Ack
	// all is sorted newest first.
	all []*model.Ack
}

// NewIndex returns an Index. It calls the view function on every query, so that function must be
// cheap.
func NewIndex(view func() RecordView, logger *slog.Logger) *Index {
	ix := &Index{view: view, logger: logger}
	ix.latest.Store(&snapshot{})
	return ix
}

// Of returns the acknowledgements that cover the alert at the given time, newest first, or nil.
func (ix *Index) Of(a *alert.Alert, now time.Time) []*model.Ack {
	var out []*model.Ack
	for x := range ix.current().covering(a, now) {
		out = append(out, x)
	}
	return out
}

// Until returns the latest end among the acknowledgements that cover the alert at the given time,
// or the zero time if there is none.
func (ix *Index) Until(a *alert.Alert, now time.Time) time.Time {
	var last model.Millis
	for x := range ix.current().covering(a, now) {
		last = max(last, x.Until)
	}
	if last == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(last))
}

// Past returns the acknowledgements of the alert's current firing that have ended by the given
// time, newest first. Until is the end of each.
func (ix *Index) Past(a *alert.Alert, now time.Time) []*model.Ack {
	var out []*model.Ack
	for _, x := range ix.current().byAlert[a.Hash] {
		x = For(x, a)
		if !x.IsActive(model.MillisOf(now)) && startMillis(a) <= x.Newest {
			out = append(out, x)
		}
	}
	return out
}

// All returns all acknowledgements, including ended ones, newest first. The result must not be
// modified.
func (ix *Index) All() []*model.Ack { return ix.current().all }

// Last returns the author and the end of the alert's acknowledgement that ends last, even if it has
// ended. The end is zero if there is none. An acknowledgement of an earlier firing ended with that
// firing, at an unknown time. Its end is given as the time at which it was made.
func (ix *Index) Last(a *alert.Alert) (by string, end time.Time) {
	var last model.Millis
	for _, x := range ix.current().byAlert[a.Hash] {
		until := For(x, a).Until
		if startMillis(a) > x.Newest {
			until = min(x.At, startMillis(a))
		}
		if until > last {
			by, last = x.By, until
		}
	}
	return by, model.AtMillis(last).Time
}

// Changed reports whether an acknowledgement of any firing of the alert was made or has ended between since and
// now. One that seems to be made after now counts too, because it comes from another node's clock.
func (ix *Index) Changed(h model.AlertHash, since, now time.Time) bool {
	from := model.MillisOf(since)
	return slices.ContainsFunc(ix.current().byAlert[h], func(x *model.Ack) bool {
		return x.At >= from || x.Until >= from && !x.IsActive(model.MillisOf(now))
	})
}

// Get returns the acknowledgement with this ID, which may have ended, or nil.
func (ix *Index) Get(id string) *model.Ack { return ix.current().byID[id] }

// covering yields the alert's acknowledgements that are in effect.
func (snap *snapshot) covering(a *alert.Alert, now time.Time) iter.Seq[*model.Ack] {
	return func(yield func(*model.Ack) bool) {
		for _, x := range snap.byAlert[a.Hash] {
			if Covers(x, a, model.MillisOf(now)) && !yield(x) {
				return
			}
		}
	}
}

// current returns the snapshot of the latest view, and rebuilds it if needed.
func (ix *Index) current() *snapshot {
	if snap := ix.latest.Load(); snap.rev == ix.view().RecordRev() {
		return snap
	}
	ix.mu.Lock()
	defer ix.mu.Unlock()
	// Get the view again under the lock, so that an older snapshot never replaces a newer one.
	v := ix.view()
	snap := ix.latest.Load()
	if snap.rev == v.RecordRev() {
		return snap
	}
	snap = ix.build(v)
	ix.latest.Store(snap)
	return snap
}

func (ix *Index) build(v RecordView) *snapshot {
	snap := &snapshot{rev: v.RecordRev()}
	var all []*model.Ack
	resolved := make(resolvedAlerts)
	for r := range v.Records(model.RecordAck) {
		a, err := model.AckOf(r)
		if err != nil {
			ix.logger.Error("Failed to decode acknowledgement; ignoring it", "id", r.Name, "err", err)
			continue
		}
		if resolved.add(a, r.Stamp) {
			continue
		}
		if a.EndedBy != "" && r.Stamp != 0 {
			a.Until = min(a.Until, r.Stamp) // a partner's clock may be ahead
		}
		all = append(all, a)
	}
	if len(all) == 0 {
		return snap
	}
	slices.SortFunc(all, func(x, y *model.Ack) int { return cmp.Or(cmp.Compare(y.At, x.At), cmp.Compare(x.ID, y.ID)) })
	snap.byAlert = make(map[model.AlertHash][]*model.Ack)
	snap.byID = make(map[string]*model.Ack, len(all))
	snap.all = all
	for _, a := range all {
		a.SetResolved(resolved[a.ID])
		snap.byID[a.ID] = a
		for _, h := range a.Alerts {
			snap.byAlert[h] = append(snap.byAlert[h], a)
		}
	}
	return snap
}
