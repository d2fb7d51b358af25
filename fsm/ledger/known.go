package ledger

import (
	"cmp"

	"tocsin/fsm/model"
)

// known is what a receiver knows after one branch of notifications. The alerts that it believes to
// be firing include must and are included in must ∪ maybe (I8). It believes all of resolved to be
// resolved.
type known struct {
	must, maybe, resolved model.AlertSet

	stamp model.Millis
	data  model.Data
}

func knownOf(e *model.Entry) known {
	return known{e.Must, e.Maybe, e.Resolved, e.Stamp, e.Data}
}

func (k known) storeIn(e *model.Entry) {
	e.Must, e.Maybe, e.Resolved = k.must, k.maybe, k.resolved
	e.Stamp, e.Data = k.stamp, k.data
}

// delivered returns k after a notification has arrived. Alerts that it does not mention move to
// maybe, because a sender that never had an alert must not erase the receiver's knowledge of it.
// Imported hashes are dropped, since no notification could ever resolve them.
func (k known) delivered(firing, resolved model.AlertSet) known {
	resolved = resolved.Minus(firing)
	maybe, _ := k.must.Union(k.maybe).Minus(firing).Minus(resolved).CutImported()
	before, _ := k.resolved.Minus(firing).Minus(resolved).CutImported()
	if len(before) > model.MaxResolved {
		before = nil
	}
	return known{
		must:     firing,
		maybe:    maybe,
		resolved: before.Union(resolved),
		stamp:    k.stamp,
		data:     k.data,
	}
}

// maybeDelivered returns k after a notification that may have arrived. Its resolved alerts leave
// must, so that they are notified if they fire again.
func (k known) maybeDelivered(firing, resolved model.AlertSet) known {
	resolved = resolved.Minus(firing)
	must := k.must.Minus(resolved)
	return known{
		must:     must,
		maybe:    k.maybe.Union(firing).Union(k.must.Intersect(resolved)).Minus(must),
		resolved: k.resolved.Minus(firing),
		stamp:    k.stamp,
		data:     k.data,
	}
}

// notSent returns k after a notification that was certainly not sent.
func (k known) notSent(firing model.AlertSet) known {
	k.maybe = k.maybe.Union(firing.Minus(k.must))
	k.resolved = k.resolved.Minus(firing)
	return k
}

// Delivered returns e after a notification has arrived.
func Delivered(e model.Entry, firing, resolved model.AlertSet) model.Entry {
	knownOf(&e).delivered(firing, resolved).storeIn(&e)
	e.Doubt = e.Doubt.Without(firing, resolved)
	return e
}

// MaybeDelivered returns e after a notification that may have arrived. why is the cause of the
// doubt.
func MaybeDelivered(e model.Entry, why model.Cause, firing, resolved model.AlertSet) model.Entry {
	knownOf(&e).maybeDelivered(firing, resolved).storeIn(&e)
	e.Doubt = e.Doubt.With(why, firing.Union(resolved))
	return e
}

// NotSent returns e after a notification that was certainly not sent. Its firing alerts are added
// to Maybe, so that they still get a resolved notification.
func NotSent(e model.Entry, firing model.AlertSet) model.Entry {
	knownOf(&e).notSent(firing).storeIn(&e)
	return e
}

// join returns what the receiver knows after concurrent branches: only what all of them agree on is
// certain. The integration's data comes from the newest branch, with ties broken by compareData.
func join(branches []known) known {
	j := branches[0]
	all := j.must.Union(j.maybe)
	newest := j.stamp
	for _, t := range branches[1:] {
		j.must = j.must.Intersect(t.must)
		j.resolved = j.resolved.Intersect(t.resolved)
		all = all.Union(t.must).Union(t.maybe)
		j.stamp = min(j.stamp, t.stamp)
		if t.stamp > newest || t.stamp == newest && compareData(t.data, j.data) > 0 {
			newest, j.data = t.stamp, t.data
		}
	}
	j.maybe = all.Minus(j.must)
	return j
}

// uncertain returns the alerts on which the branches disagree.
func uncertain(branches []known, joined known) model.AlertSet {
	var all model.AlertSet
	same := joined.maybe
	for _, t := range branches {
		all = all.Union(t.must).Union(t.maybe).Union(t.resolved)
		same = same.Intersect(t.maybe)
	}
	return all.Minus(joined.must).Minus(joined.resolved).Minus(same)
}

// compareData defines a total order on integration data, so that a tie is broken the same way in
// any order of arrival.
func compareData(a, b model.Data) int {
	for i := range min(len(a), len(b)) {
		if c := cmp.Or(
			cmp.Compare(a[i].Key, b[i].Key),
			cmp.Compare(a[i].Kind, b[i].Kind),
			cmp.Compare(a[i].Str, b[i].Str),
			cmp.Compare(a[i].Int, b[i].Int),
			cmp.Compare(a[i].Float, b[i].Float),
		); c != 0 {
			return c
		}
	}
	return cmp.Compare(len(a), len(b))
}

// WithOverlays returns e with the alert sets that it will have once overlays are merged. Its
// revisions and claim are unchanged.
//
// A live claim is ignored. Merge would treat its notification as concurrent with every overlay, and
// without a quorum nobody can end the claim, so every degraded send would stay in doubt. The caller
// must add that doubt once, with [MaybeDelivered].
func WithOverlays(e model.Entry, overlays []model.Overlay) model.Entry {
	if len(overlays) == 0 {
		return e
	}
	f := e
	f.Claim, f.Branches = nil, unpinned(e.Branches)
	for _, o := range overlays {
		f, _ = Merge(f, o, 0)
	}
	return withKnown(e, &f)
}

// WithSettlement returns e with the alert sets that it will have once s is applied, and without the
// claim that s ends. Its revisions are unchanged.
func WithSettlement(e model.Entry, s model.Settlement) model.Entry {
	f, verdict := Settle(e, s, max(e.Stamp, s.Delivery.At))
	if verdict != Accepted {
		return e
	}
	e = withKnown(e, &f)
	e.Claim = f.Claim
	return e
}

// withKnown returns e with the receiver's knowledge taken from f, as a single branch.
func withKnown(e model.Entry, f *model.Entry) model.Entry {
	knownOf(f).storeIn(&e)
	e.Doubt, e.Branches = f.Doubt, nil
	return e
}

// Stamped updates Changed, Opened and Failing of an entry that a rule has changed at stamp.
func Stamped(e model.Entry, stamp model.Millis) model.Entry {
	since := func(was model.Millis, holds bool) model.Millis {
		if !holds {
			return 0
		}
		return cmp.Or(was, stamp)
	}
	e.Changed, e.Opened, e.Failing = stamp, since(e.Opened, e.IsOpen()), since(e.Failing, e.Attempt > 0)
	return e
}
