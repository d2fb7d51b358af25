package alert

import (
	"maps"
	"time"

	"tocsin/fsm/model"
)

// HeldEnd notes that a group found an alert ended at the tick At, but may not have notified that. It is immutable. The
// record only keeps it for the dispatcher, and the store does not use it.
type HeldEnd struct {
	Alert *Alert
	At    time.Time
}

// Precedes reports whether a is a later firing: it began after the last post of the held one, or after the end that its
// source has posted. A repost of that end can come after the next firing has begun.
func (h *HeldEnd) Precedes(a *Alert) bool { return a.StartsAt > min(h.Alert.UpdatedAt, h.Alert.EndsAt) }

// HeldEnd returns the note of a group, or nil. Each group has its own, because another route may be muted at that tick,
// or tick too seldom to see the end.
func (r *Record) HeldEnd(group model.DeliveryKey) *HeldEnd {
	if notes := r.heldEnds.Load(); notes != nil {
		return (*notes)[group]
	}
	return nil
}

// ReplaceHeldEnd sets the note of a group to next, unless that note is no longer old. Either may be nil.
func (r *Record) ReplaceHeldEnd(group model.DeliveryKey, old, next *HeldEnd) {
	for notes := r.heldEnds.Load(); r.HeldEnd(group) == old; notes = r.heldEnds.Load() {
		updated := make(map[model.DeliveryKey]*HeldEnd)
		if notes != nil {
			maps.Copy(updated, *notes)
		}
		updated[group] = next
		if r.heldEnds.CompareAndSwap(notes, &updated) {
			return
		}
	}
}
