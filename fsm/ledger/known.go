// Package ledger has the rules of the ledger: what becomes of an entry when a claim is
// granted, settled, released or expires, and when an overlay is merged. They are pure
// functions of an entry and a command: Grant, Settle, Release, Expire, Merge.
//
// They share one idea. For every alert the entry says whether the receiver was certainly
// notified last that it fires (must), or may have been (maybe), and keeps
// must ⊆ notified as firing ⊆ must ∪ maybe (I8). Three things have to keep that true: a
// message that arrived, one that may have arrived, and branches of messages whose senders
// did not know of each other.
//
// What the rules settle beyond that:
//
//   - A failed try puts its alerts in doubt, exactly as an expiry does. A receiver
//     that did not answer in time may have taken a message, and if that message
//     called an alert resolved, must would be wrong about it from then on.
//   - A settlement under a live claim whose entry was changed by an overlay or by
//     a late settlement is joined, not taken as the last word: nobody knows which
//     message the receiver got last. Claim.Rev tells the two cases apart.
//   - A late settlement of a claim that expired and had no successor is the last
//     word after all.
//   - Overlays are joined by what their senders knew, and not by the order in
//     which they come (see Merge). Adopting the first and joining the others is
//     not independent of the order once a node has two overlays, or once their
//     bases differ.
//   - An overlay that reports a message sent under a claim is that claim's
//     settlement, whichever of the two comes first.
//   - A settlement without an outcome is quiet: it moves the sets and nothing
//     else. An overlay without one makes no row of the history.
//   - Resolved keeps everything that the receiver was last notified is resolved,
//     within bounds, over the end of the group: a node that still holds an older
//     resolved alert stays quiet about it.
//   - Revisions start above those of dropped entries, so that none comes twice
//     for a key.
//
// The package imports nothing of ours but model, and never looks at a clock or at
// chance (I5).
//
// Invariants: I4, I6, I8.
package ledger

import (
	"cmp"

	"tocsin/fsm/model"
)

// known is what the receiver knows after one branch of messages: must ⊆ what it was last
// notified of as firing ⊆ must ∪ maybe (I8), and resolved ⊆ what it was last notified of
// as resolved.
type known struct {
	must, maybe, resolved model.AlertSet

	stamp model.Millis
	data  model.Data
}

func knownOf(e *model.Entry) known {
	return known{e.Must, e.Maybe, e.Resolved, e.Stamp, e.Data}
}

func (k known) putInto(e *model.Entry) {
	e.Must, e.Maybe, e.Resolved = k.must, k.maybe, k.resolved
	e.Stamp, e.Data = k.stamp, k.data
}

// delivered adds a message that arrived. Alerts of earlier messages that are not in this
// one stay in doubt: a sender that never had an alert must not erase that the receiver
// knows of it. Imported hashes are dropped: messages name alerts by their own hashes, so
// no message would ever resolve an imported one.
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

// maybeDelivered adds a message that may have arrived. If it did, the receiver does not
// know the alerts in resolved as firing any more, and has to be notified when they fire
// again.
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

// notSent adds a message that was certainly not sent.
func (k known) notSent(firing model.AlertSet) known {
	k.maybe = k.maybe.Union(firing.Minus(k.must))
	k.resolved = k.resolved.Minus(firing)
	return k
}

// Delivered returns the entry after a message that arrived.
func Delivered(e model.Entry, firing, resolved model.AlertSet) model.Entry {
	knownOf(&e).delivered(firing, resolved).putInto(&e)
	e.Doubt = e.Doubt.Without(firing, resolved)
	return e
}

// MaybeDelivered returns the entry after a message that may have arrived. why is the cause
// of that doubt.
func MaybeDelivered(e model.Entry, why model.Cause, firing, resolved model.AlertSet) model.Entry {
	knownOf(&e).maybeDelivered(firing, resolved).putInto(&e)
	e.Doubt = e.Doubt.With(why, firing.Union(resolved))
	return e
}

// NotSent returns the entry after a message that was certainly not sent. The alerts that
// it would have called firing are remembered, so that they get a resolved notification.
func NotSent(e model.Entry, firing model.AlertSet) model.Entry {
	knownOf(&e).notSent(firing).putInto(&e)
	return e
}

// join returns what the receiver knows after several branches whose senders did not know
// of each other: certain is only what is certain in all of them. The integration's data is
// that of the newest branch; compareData breaks ties.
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

// uncertain returns the alerts on which the branches differ, so that their join has
// nothing certain about them.
func uncertain(branches []known, joined known) model.AlertSet {
	var all model.AlertSet
	same := joined.maybe
	for _, t := range branches {
		all = all.Union(t.must).Union(t.maybe).Union(t.resolved)
		same = same.Intersect(t.maybe)
	}
	return all.Minus(joined.must).Minus(joined.resolved).Minus(same)
}

// compareData orders integration data, so that the choice between two does not depend on
// which came first.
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

// WithOverlays returns the entry with what the receiver will know once the overlays are
// merged. Nothing else of the entry changes.
//
// The message of a live claim is left out. Merge would count it as in flight beside every
// overlay, and where nobody can end the claim, it would put each message that is sent
// without a quorum in doubt. The caller has to add that doubt once, with MaybeDelivered.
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

// WithSettlement returns the entry with what the receiver will know once the settlement is
// applied, and without the claim that it ends. Nothing else of the entry changes.
func WithSettlement(e model.Entry, s model.Settlement) model.Entry {
	f, verdict := Settle(e, s, max(e.Stamp, s.Delivery.At))
	if verdict != Accepted {
		return e
	}
	e = withKnown(e, &f)
	e.Claim = f.Claim
	return e
}

// withKnown returns e with what the receiver knows by f, as one branch.
func withKnown(e model.Entry, f *model.Entry) model.Entry {
	knownOf(f).putInto(&e)
	e.Doubt, e.Branches = f.Doubt, nil
	return e
}

// Stamped returns an entry that a rule has changed at stamp, with the times that follow from
// that.
func Stamped(e model.Entry, stamp model.Millis) model.Entry {
	since := func(was model.Millis, holds bool) model.Millis {
		if !holds {
			return 0
		}
		return cmp.Or(was, stamp)
	}
	e.Changed, e.Opened, e.Failing = stamp, since(e.Opened, e.Open()), since(e.Failing, e.Attempt > 0)
	return e
}
