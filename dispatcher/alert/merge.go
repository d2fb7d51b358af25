package alert

import (
	"cmp"
	"slices"
	"time"
)

// LateThreshold is the delay between a POST's arrival and its processing from which it counts as
// late. See Store.Put.
const LateThreshold = time.Second

// nextState returns the result of applying in to old, the record's current alert. It returns old
// itself if nothing changes.
func (r *Record) nextState(old, in *Alert, b *update) *Alert {
	if in.IsMarker() && !old.IsMarker() {
		return new(*in)
	}
	if b.from == Raised {
		r.arrived = min(r.arrived, in.UpdatedAt)
	}
	if b.from != Merged && b.now-in.UpdatedAt < int64(LateThreshold) {
		return r.applyPost(old, in)
	}
	return applyMerge(old, in)
}

// applyPost returns the result of applying a posted update to old.
func (r *Record) applyPost(old, in *Alert) *Alert {
	if overtaken := in.UpdatedAt < r.arrived; overtaken {
		if !overlaps(old, in) {
			return old
		}
		return reuseIfSame(old, mergePosts(in, old, r.arrived))
	}
	r.arrived = in.UpdatedAt
	if old.UpdatedAt >= in.UpdatedAt && sameState(old, in) {
		return old
	}
	upd := *in
	if overlaps(old, in) {
		upd = mergePosts(old, in, in.UpdatedAt)
	}
	upd.UpdatedAt = max(in.UpdatedAt, old.UpdatedAt+1)
	upd.Labels, upd.keptUntil = old.Labels, 0
	return &upd
}

// applyMerge returns the result of applying another node's version of the alert to old.
func applyMerge(old, in *Alert) *Alert {
	switch {
	case in.UpdatedAt == old.UpdatedAt:
		return reuseIfSame(old, mergeEqual(old, in))
	case in.UpdatedAt < old.UpdatedAt && overlaps(old, in):
		return reuseIfSame(old, mergeStates(in, old))
	case in.UpdatedAt < old.UpdatedAt:
		return old
	}
	upd := *in
	if overlaps(old, in) {
		upd = mergeStates(old, in)
	}
	upd.Labels, upd.keptUntil = old.Labels, 0
	if start, ok := old.restoredAt(); ok && upd.UpdatedAt < start {
		upd = Restore(upd, Time(start), false)
	}
	return &upd
}

// reuseIfSame returns old if upd has the same state, and otherwise a pointer to upd.
func reuseIfSame(old *Alert, upd Alert) *Alert {
	if sameState(old, &upd) {
		return old
	}
	upd.Labels = old.Labels
	return &upd
}

// overlaps reports whether in starts or ends strictly within old. Only then do both describe the
// same occurrence of the alert.
func overlaps(old, in *Alert) bool {
	return old.StartsAt < in.EndsAt && in.EndsAt < old.EndsAt ||
		old.StartsAt < in.StartsAt && in.StartsAt < old.EndsAt
}

// mergePosts merges two posted updates as Alertmanager does. The result is newer, with the earlier
// of the two start times. It takes a later end time from older if both are resolved, or if newer is
// firing and the sender set older's end explicitly. Both are evaluated at arrival, the arrival time
// of newer.
//
// Unlike in Alertmanager, a sender whose clock is ahead can resolve an alert; see endsSoon.
func mergePosts(older, newer *Alert, arrival int64) Alert {
	res := mergeStates(older, newer)
	if older.EndsAt <= newer.EndsAt {
		return res
	}
	resolved := newer.resolvedAt(arrival)
	if resolved && older.resolvedAt(arrival) || !resolved && !older.Timeout && !endsSoon(older, newer, arrival) {
		res.EndsAt = older.EndsAt
	}
	return res
}

// endsSoon reports whether newer is meant to resolve older, although its end is still in the
// future. The end must be within maxSkew, and must shorten older's remaining time by more than
// three quarters, which a delayed refresh never does.
func endsSoon(older, newer *Alert, arrival int64) bool {
	left := newer.EndsAt - arrival
	return !newer.Timeout && left <= int64(maxSkew) && left < (older.EndsAt-arrival)/4
}

// mergeStates merges two nodes' states of the same occurrence. The result is newer, with the
// earlier of the two start times. The end time of older is ignored: newer already reflects all
// updates on its node, and with skewed clocks it is impossible to know when each state was
// resolved.
func mergeStates(older, newer *Alert) Alert {
	res := *newer
	res.StartsAt = min(older.StartsAt, newer.StartsAt)
	return res
}

// mergeEqual merges two states with the same UpdatedAt. It is commutative and idempotent. The later
// end time wins, so in doubt the alert keeps firing.
func mergeEqual(a, b *Alert) Alert {
	if compareContent(a, b) > 0 {
		a, b = b, a
	}
	res := *a
	res.StartsAt = min(a.StartsAt, b.StartsAt)
	res.EndsAt = max(a.EndsAt, b.EndsAt)
	res.keptUntil = max(a.keptUntil, b.keptUntil)
	return res
}

func compareContent(a, b *Alert) int {
	return cmp.Or(
		compareBool(a.Timeout, b.Timeout),
		cmp.Compare(a.Annotations.Len(), b.Annotations.Len()),
		slices.CompareFunc(a.Annotations.list, b.Annotations.list, CompareLabels),
		cmp.Compare(a.GeneratorURL, b.GeneratorURL),
	)
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	default:
		return 1
	}
}

// sameContent reports whether a and b have the same start time, generator URL and annotations.
func sameContent(a, b *Alert) bool {
	return a.StartsAt == b.StartsAt &&
		a.GeneratorURL == b.GeneratorURL &&
		a.Annotations.Equal(b.Annotations)
}

// sameState reports whether a and b have the same content and end, regardless of UpdatedAt.
func sameState(a, b *Alert) bool {
	return a.EndsAt == b.EndsAt && a.Timeout == b.Timeout && sameContent(a, b)
}
