package ledger

import (
	"cmp"

	"tocsin/fsm/model"
)

// knowledge describes what a receiver believes after one branch: a sequence of notifications whose senders knew of
// the earlier ones. It certainly believes the alerts in must to be firing, and possibly those in maybe, but no others
// (I8). It certainly believes the alerts in resolved to be resolved.
type knowledge struct {
	must, maybe, resolved model.AlertSet

	stamp model.Millis
	data  model.Data
}

func knowledgeOf(e *model.Entry) knowledge {
	return knowledge{e.Must, e.Maybe, e.Resolved, e.Stamp, e.Data}
}

func (k knowledge) storeIn(e *model.Entry) {
	e.Must = k.must
	e.Maybe = k.maybe
	e.Resolved = k.resolved
	e.Stamp, e.Data = k.stamp, k.data
}

// delivered returns k, updated for a notification that has arrived.
//
// If the notification omits an alert that was firing before, that alert moves to k.maybe. The sender may simply never
// have received the alert, and the receiver may still believe that it is firing. Hashes that were imported from
// Alertmanager's notification log are dropped, because no notification could ever resolve them.
func (k knowledge) delivered(firing, resolved model.AlertSet) knowledge {
	resolved = resolved.Minus(firing)
	maybe, _ := k.must.Union(k.maybe).Minus(firing).Minus(resolved).CutImported()
	before, _ := k.resolved.Minus(firing).Minus(resolved).CutImported()
	if len(before) > model.MaxResolved {
		before = nil
	}
	return knowledge{
		must:     firing,
		maybe:    maybe,
		resolved: before.Union(resolved),
		stamp:    k.stamp,
		data:     k.data,
	}
}

// maybeDelivered returns k, updated for a notification that may have arrived. The notification's
// resolved alerts move from k.must to k.maybe, so that they are notified if they fire again.
func (k knowledge) maybeDelivered(firing, resolved model.AlertSet) knowledge {
	resolved = resolved.Minus(firing)
	must := k.must.Minus(resolved)
	return knowledge{
		must:     must,
		maybe:    k.maybe.Union(firing).Union(k.must.Intersect(resolved)).Minus(must),
		resolved: k.resolved.Minus(firing),
		stamp:    k.stamp,
		data:     k.data,
	}
}

func (k knowledge) notSent(firing model.AlertSet) knowledge {
	k.maybe = k.maybe.Union(firing.Minus(k.must))
	k.resolved = k.resolved.Minus(firing)
	return k
}

// Delivered returns e, updated for a notification that has arrived.
func Delivered(e model.Entry, firing, resolved model.AlertSet) model.Entry {
	knowledgeOf(&e).delivered(firing, resolved).storeIn(&e)
	e.Doubt = e.Doubt.Without(firing, resolved)
	return e
}

// MaybeDelivered returns e, updated for a notification that may have arrived. The cause of the
// uncertainty is recorded in e.Doubt.
func MaybeDelivered(e model.Entry, cause model.Cause, firing, resolved model.AlertSet) model.Entry {
	e.Doubt = e.Doubt.WithAttempt(cause, firing, resolved)
	e.Doubt.Delivered = e.Doubt.Delivered.Union(e.Must.Intersect(resolved))
	knowledgeOf(&e).maybeDelivered(firing, resolved).storeIn(&e)
	return e
}

// NotSent returns e, updated for a notification that was certainly not sent. The notification's
// firing alerts are added to Maybe, so that they still get a resolved notification.
func NotSent(e model.Entry, firing model.AlertSet) model.Entry {
	knowledgeOf(&e).notSent(firing).storeIn(&e)
	return e
}

// join returns what the receiver believes after concurrent branches. An alert's state is certain
// only if all branches agree on it. The integration's data comes from the newest branch, with ties
// broken by compareData.
func join(branches []knowledge) knowledge {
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

// uncertain returns the alerts on which the branches disagree. joined is the result of join.
func uncertain(branches []knowledge, joined knowledge) model.AlertSet {
	var all model.AlertSet
	maybeInAll := joined.maybe
	for _, t := range branches {
		all = all.Union(t.must).Union(t.maybe).Union(t.resolved)
		maybeInAll = maybeInAll.Intersect(t.maybe)
	}
	return all.Minus(joined.must).Minus(joined.resolved).Minus(maybeInAll)
}

// compareData defines a total order on integration data, so that ties are broken in the same way
// regardless of the order in which overlays arrive.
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

// WithSettlement returns e with the alert sets that it will have once s is applied. The settled
// claim is removed, but the entry's revisions are unchanged.
func WithSettlement(e model.Entry, s model.Settlement) model.Entry {
	f, verdict := Settle(e, s, max(e.Stamp, s.Delivery.At))
	if verdict != Accepted {
		return e
	}
	e = withKnowledge(e, &f)
	e.Claim = f.Claim
	return e
}

// withKnowledge returns e with the receiver's knowledge taken from f, as a single branch.
func withKnowledge(e model.Entry, f *model.Entry) model.Entry {
	knowledgeOf(f).storeIn(&e)
	e.Doubt, e.Resend, e.Branches = f.Doubt, f.Resend, nil
	return e
}

// Stamped returns e with its Changed, Opened and Failing timestamps updated for a change at the given time.
func Stamped(e model.Entry, stamp model.Millis) model.Entry {
	since := func(previous model.Millis, holds bool) model.Millis {
		if !holds {
			return 0
		}
		return cmp.Or(previous, stamp)
	}
	e.Changed = stamp
	e.Opened = since(e.Opened, e.IsOpen())
	e.Failing = since(e.Failing, e.Attempt > 0)
	return e
}
