package alert

import (
	"cmp"
	"slices"
	"time"
)

// LateThreshold is the delay between the arrival of a POST and its processing at which the POST
// counts as late. See Store.Put.
const LateThreshold = time.Second

// nextState returns the result of applying incoming to old, the record's current alert. It returns
// old itself if nothing changes.
func (r *Record) nextState(old, incoming *Alert, u *update) *Alert {
	if incoming.IsMarker() && !old.IsMarker() {
		return new(*incoming)
	}
	if u.origin == Raised {
		r.arrived = min(r.arrived, incoming.UpdatedAt)
	}
	if u.origin != Merged && u.now-incoming.UpdatedAt < int64(LateThreshold) {
		return r.applyPost(old, incoming)
	}
	return applyMerge(old, incoming)
}

// applyPost returns the result of applying a posted update to old.
func (r *Record) applyPost(old, incoming *Alert) *Alert {
	if overtaken := incoming.UpdatedAt < r.arrived; overtaken {
		if !overlaps(old, incoming) {
			return old
		}
		return reuseIfSame(old, mergePosts(incoming, old, r.arrived))
	}
	r.arrived = incoming.UpdatedAt
	if old.UpdatedAt >= incoming.UpdatedAt && sameState(old, incoming) {
		return old
	}
	upd := *incoming
	if overlaps(old, incoming) {
		upd = mergePosts(old, incoming, incoming.UpdatedAt)
	}
	upd.UpdatedAt = max(incoming.UpdatedAt, old.UpdatedAt+1)
	upd.Labels, upd.keptUntil = old.Labels, 0
	return &upd
}

// applyMerge returns the result of applying another node's version of the alert to old.
func applyMerge(old, incoming *Alert) *Alert {
	switch {
	case incoming.UpdatedAt == old.UpdatedAt:
		return reuseIfSame(old, mergeEqual(old, incoming))
	case incoming.UpdatedAt < old.UpdatedAt && overlaps(old, incoming):
		return reuseIfSame(old, mergeStates(incoming, old))
	case incoming.UpdatedAt < old.UpdatedAt:
		return old
	}
	upd := *incoming
	if overlaps(old, incoming) {
		upd = mergeStates(old, incoming)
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

// overlaps reports whether incoming starts or ends strictly within old. Only then do both describe
// the same occurrence of the alert.
func overlaps(old, incoming *Alert) bool {
	return old.StartsAt < incoming.EndsAt && incoming.EndsAt < old.EndsAt ||
		old.StartsAt < incoming.StartsAt && incoming.StartsAt < old.EndsAt
}

// mergePosts merges two posted updates as Alertmanager does. The result is a copy of newer, with
// the earlier of the two start times. If older ends later, its end time is kept in two cases: both
// updates are resolved, or newer is firing and the sender set older's end explicitly. Whether an
// update is resolved is evaluated at arrival, which is the time at which newer arrived.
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
	remaining := newer.EndsAt - arrival
	return !newer.Timeout && remaining <= int64(maxSkew) && remaining < (older.EndsAt-arrival)/4
}

// mergeStates merges two nodes' states of the same occurrence. The result is a copy of newer, with
// the earlier of the two start times. The end time of older is ignored, because newer already
// reflects all updates on its node, and because skewed clocks make it impossible to know when each
// state was resolved.
func mergeStates(older, newer *Alert) Alert {
	res := *newer
	res.StartsAt = min(older.StartsAt, newer.StartsAt)
	return res
}

// mergeEqual merges two states with the same UpdatedAt. It is commutative and idempotent. The later
// end time wins, so in doubt the alert keeps firing.
func mergeEqual(a, batch *Alert) Alert {
	if compareContent(a, batch) > 0 {
		a, batch = batch, a
	}
	res := *a
	res.StartsAt = min(a.StartsAt, batch.StartsAt)
	res.EndsAt = max(a.EndsAt, batch.EndsAt)
	res.keptUntil = max(a.keptUntil, batch.keptUntil)
	return res
}

func compareContent(a, batch *Alert) int {
	return cmp.Or(
		compareBool(a.Timeout, batch.Timeout),
		cmp.Compare(a.Annotations.Len(), batch.Annotations.Len()),
		slices.CompareFunc(a.Annotations.list, batch.Annotations.list, CompareLabels),
		cmp.Compare(a.GeneratorURL, batch.GeneratorURL),
	)
}

func compareBool(a, batch bool) int {
	switch {
	case a == batch:
		return 0
	case batch:
		return -1
	default:
		return 1
	}
}

// sameContent reports whether a and b have the same start time, generator URL and annotations.
func sameContent(a, batch *Alert) bool {
	return a.StartsAt == batch.StartsAt &&
		a.GeneratorURL == batch.GeneratorURL &&
		a.Annotations.Equal(batch.Annotations)
}

// sameState reports whether a and b have the same content and end, regardless of UpdatedAt.
func sameState(a, batch *Alert) bool {
	return a.EndsAt == batch.EndsAt && a.Timeout == batch.Timeout && sameContent(a, batch)
}
