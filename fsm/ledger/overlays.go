package ledger

import (
	"slices"

	"tocsin/fsm/model"
)

// Nodes that gossip without a quorum know of each other's notifications. Node a sends "firing", and node b later sends
// "resolved". The overlay of b then includes that of a (Overlay.Includes), and the receiver certainly knows "resolved".
//
// Revisions cannot express that order, so Merge would join the two overlays, and put the alert in doubt. Merge must keep
// its results for the commands that are already in Raft logs. So the order is applied to its input instead.

// latestAfter returns the overlay that describes the receiver after o: the last of the overlays that include o, directly or
// through others, or else o itself. All overlays must have the same key.
func latestAfter(o model.Overlay, overlays []model.Overlay) model.Overlay {
	for range overlays { // only nodes that went back to older disks can include each other
		i := slices.IndexFunc(overlays, func(later model.Overlay) bool { return o.IsCoveredBy(later.Includes) })
		if i < 0 {
			break
		}
		o = overlays[i]
	}
	return o
}

// Updated returns o with the receiver's knowledge taken from the last of the overlays that include it. Merging the
// result adds the notifications of o to the history, but casts no doubt on the later ones.
func Updated(o model.Overlay, overlays []model.Overlay) model.Overlay {
	latest := latestAfter(o, overlays)
	o.Must, o.Maybe, o.Resolved = latest.Must, latest.Maybe, latest.Resolved
	o.Stamp, o.Data, o.Doubt = latest.Stamp, latest.Data, latest.Doubt
	return o
}

// ToMerge returns the input for [Merge]: those of a key's overlays that are due, and all others of the same branches.
// Each is [Updated], and comes before the last of its branch. An overlay that was left behind would put the branch in
// doubt once it is merged.
func ToMerge(overlays, due []model.Overlay) []model.Overlay {
	var earlier, last []model.Overlay
	for _, o := range overlays {
		latest := latestAfter(o, overlays).Origin
		isDue := slices.ContainsFunc(due, func(d model.Overlay) bool { return latestAfter(d, overlays).Origin == latest })
		switch {
		case !isDue:
		case o.Origin == latest:
			last = append(last, o)
		default:
			earlier = append(earlier, Updated(o, overlays))
		}
	}
	return append(earlier, last...)
}

// WithOverlays returns e with the alert sets that it will have once the overlays, the records of messages sent
// without a claim, have gone through [ToMerge] and [Merge]. Its revisions and claim are unchanged.
//
// A live claim is ignored. Merge would treat the claim's notification as concurrent with every overlay. Since the
// claim cannot end without a quorum, no message sent meanwhile would ever count as certainly delivered. Instead, the
// caller must account for the claim's alerts once, with [MaybeDelivered].
func WithOverlays(e model.Entry, overlays []model.Overlay) model.Entry {
	if len(overlays) == 0 {
		return e
	}
	f := e
	f.Claim, f.Branches = nil, unpinned(e.Branches)
	for _, o := range lastOfEachBranch(overlays) {
		// On a lagging node, a peer's base can be ahead of e. The revisions that these merges count are not the ones
		// that the peer has seen, so its overlay must not supersede them.
		o.BaseRev = min(o.BaseRev, e.Rev)
		f, _ = Merge(f, o, 0)
	}
	return withKnowledge(e, &f)
}

// lastOfEachBranch returns the overlays that no other includes. Each gets the newest base of those that it includes.
func lastOfEachBranch(overlays []model.Overlay) []model.Overlay {
	if len(overlays) == 1 {
		return overlays
	}
	var last []model.Overlay
	for _, o := range overlays {
		latest := latestAfter(o, overlays)
		i := slices.IndexFunc(last, func(l model.Overlay) bool { return l.Origin == latest.Origin })
		if i < 0 {
			i, last = len(last), append(last, latest)
		}
		last[i].BaseRev = max(last[i].BaseRev, o.BaseRev)
	}
	return last
}
