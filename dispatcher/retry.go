package dispatcher

import (
	"slices"
	"time"

	"tocsin/fsm/model"
)

// retryState is what a delivery remembers of its earlier tries, to decide when the next
// one may be. All times are of the monotonic clock. Times by the clocks of other nodes are
// limited, so a clock that is an hour wrong delays nothing by more than a group interval
// (I16).
type retryState struct {
	// dueSince is the tick since which a notification is due. turnsFrom is the start of the
	// ranks' turns: that tick, or the last failure.
	dueSince, turnsFrom time.Time
	// failures is the ledger's count of failed tries, as last read.
	failures uint32
	// rev is the entry's revision as last read, revSeen when it was first read.
	rev     uint64
	revSeen time.Time
	// tooEarlyUntil is until when the ledger denies claims for tooEarlyReason.
	tooEarlyUntil  time.Time
	tooEarlyReason model.Reason
	// otherClaim is the claim of the entry as last read, otherClaimSeen when it was first
	// read.
	otherClaim     model.Token
	otherClaimSeen time.Time
	// claimWaitEnd is until when this node has waited, without a quorum, for a claim's lease to end.
	claimWaitEnd time.Time
	// unmergedSince is since when there has been a quorum while overlays of the key were not
	// merged yet.
	unmergedSince time.Time
	// degradedFailures counts failed tries without a quorum, nextTry is when the next may
	// be. degradedSent counts messages that were sent without a quorum since the ledger's
	// generation gen.
	degradedFailures int
	nextTry          time.Time
	gen              uint64
	degradedSent     uint64
	// claimRefused: the cluster refuses to grant a claim for what is due, so it is sent
	// without one. ineligibleSince is since when the cluster has denied all claims of this
	// node.
	claimRefused    bool
	ineligibleSince time.Time
	// firstTimeout is the start of this node's first claim for the due notification that timed out
	// under a quorum. starvedFrom is set when such claims have timed out for a whole grace period:
	// from then on the notification is sent without a claim.
	firstTimeout, starvedFrom time.Time
	// failedOnReturn: a claim got no answer after the quorum had returned. The notification does not
	// wait for a second one, because a flapping quorum could delay it indefinitely.
	failedOnReturn bool
	// waitingSince is since when what is due has waited for a quorum; zero while it does
	// not.
	waitingSince time.Time
	// queued: the message waits in the queue of a budget.
	queued bool
	// leftSince is since when what is due was left to the partner cluster.
	leftSince time.Time
	// turn says when this node may send without a quorum.
	turn degradedTurn
	// pausedUntil is until when nothing is proposed, to give the ledger time to change.
	pausedUntil time.Time
	// lastSend is when this node last sent for the key.
	lastSend time.Time
	// deadline is how long the next send may take at least, because the last one was slow.
	deadline time.Duration
	// restFailedAt is the tick at which a message to the recipients that the one before had
	// missed failed, too. They are tried again at the next tick.
	restFailedAt time.Time
	// lastOverlay is this node's last overlay of the key.
	lastOverlay *model.Overlay
	// localOnly: lastOverlay is about a message that could not be sent. The other nodes do
	// not get it.
	localOnly bool
	// settledWith are the overlays that this node knew when it last settled a message.
	settledWith []model.OverlayMark
}

// observe updates the state with the ledger's entry.
func (r *retryState) observe(v *view, e *model.Entry, now time.Time) {
	if r.queued {
		r.queued, r.dueSince, r.turnsFrom, r.failures = false, now, now, e.Attempt
	}
	if r.dueSince.IsZero() {
		r.dueSince, r.turnsFrom, r.failures = v.tick, v.tick, e.Attempt
	}
	if r.failures != e.Attempt {
		r.failures, r.turnsFrom = e.Attempt, now
	}
	if r.revSeen.IsZero() || r.rev != e.Rev {
		r.rev, r.revSeen, r.tooEarlyUntil = e.Rev, now, time.Time{}
	}
	if r.gen != e.Gen {
		r.gen, r.degradedSent, r.lastOverlay, r.localOnly, r.waitingSince = e.Gen, 0, nil, false, time.Time{}
		r.forgetTimeouts()
	}
}

// reset is called when nothing is due any more.
func (r *retryState) reset() {
	r.dueSince, r.turnsFrom, r.unmergedSince = time.Time{}, time.Time{}, time.Time{}
	r.degradedFailures, r.nextTry, r.queued, r.leftSince = 0, time.Time{}, false, time.Time{}
	r.claimRefused, r.ineligibleSince, r.waitingSince, r.turn = false, time.Time{}, time.Time{}, degradedTurn{}
	r.failedOnReturn, r.deadline = false, 0
	r.forgetTimeouts()
}

// claimTimedOut records that a claim proposed at began timed out under a quorum, and ends the wait for
// a claim after gracePeriod. quorumState cannot do that: it starts over with each claim that is answered,
// and on a slow disk some are answered in time while others time out again and again.
func (r *retryState) claimTimedOut(began, now time.Time, gracePeriod time.Duration) {
	if r.firstTimeout.IsZero() {
		r.firstTimeout = began
	}
	if end := r.firstTimeout.Add(gracePeriod); !now.Before(end) {
		r.starvedFrom = end
	}
}

// skipsClaim reports whether the due notification is sent without a claim even if there is a quorum.
func (r *retryState) skipsClaim() bool { return r.claimRefused || !r.starvedFrom.IsZero() }

// forgetTimeouts undoes claimTimedOut.
func (r *retryState) forgetTimeouts() { r.firstTimeout, r.starvedFrom = time.Time{}, time.Time{} }

// limitWait makes sure that a notification waits for the quorum only once. A flapping
// quorum starts a new grace period with each loss, and could delay it for ever otherwise.
func (r *retryState) limitWait(m mode, now time.Time) mode {
	switch {
	case m.stable || m.peersSend:
		r.waitingSince = time.Time{}
	case m.degraded && r.waitingSince.IsZero():
		r.waitingSince = now
	}
	if m.degraded && !r.waitingSince.IsZero() {
		m.sendFrom = earlier(m.sendFrom, r.waitingSince.Add(m.gracePeriod))
	}
	return m
}

// claimTimeout returns how long to wait for the answer to a claim: less if the
// notification has waited for a quorum already.
func (r *retryState) claimTimeout(m mode) time.Duration {
	if r.waitingSince.IsZero() {
		return claimTimeout
	}
	return min(claimTimeout, max(0, time.Until(r.waitingSince.Add(m.gracePeriod)))+minClaimTimeout)
}

// minClaimTimeout is how long to wait for an answer once the grace period is over.
const minClaimTimeout = 500 * time.Millisecond

// tooEarly records that the ledger denies claims for this reason until then.
func (r *retryState) tooEarly(reason model.Reason, until time.Time) {
	r.tooEarlyUntil, r.tooEarlyReason = until, reason
}

// repeatTooEarly reports whether the only thing due is a repeat, and the ledger has denied
// it as too early. The delivery does not wait for it: the next tick checks again.
func (r *retryState) repeatTooEarly(s *decision, now time.Time) bool {
	return s.reason == model.ReasonRepeat && r.tooEarlyReason == model.ReasonRepeat && r.rev == s.entry.Rev && now.Before(r.tooEarlyUntil)
}

// notBefore returns the earliest time for the next try. The entry's NotBefore is a time by
// another node's clock, so it delays a try by no more than the group interval, or the
// longest back-off, after it was first read.
func (r *retryState) notBefore(s *decision, interval time.Duration, wall time.Time) time.Time {
	if s.reason == model.ReasonNone {
		return r.pausedUntil
	}
	at := later(later(r.nextTry, r.pausedUntil), r.lastSend.Add(minSendInterval))
	if r.tooEarlyReason != model.ReasonRepeat || s.reason == model.ReasonRepeat {
		at = later(at, r.tooEarlyUntil)
	}
	if s.entry.NotBefore > 0 {
		wait := time.UnixMilli(int64(s.entry.NotBefore)).Sub(wall)
		wait = min(wait, max(interval, maxBackoff)-time.Since(r.revSeen))
		at = later(at, time.Now().Add(wait))
	}
	return at
}

// minSendInterval is the minimum time between two messages of this node for one key,
// whatever the reason: no fault may flood a receiver.
const minSendInterval = 500 * time.Millisecond

// pause delays the next claim by at least d.
func (r *retryState) pause(d time.Duration) { r.pausedUntil = later(r.pausedUntil, time.Now().Add(d)) }

// maxBackoff limits the wait between two tries, unless the group interval is longer.
const maxBackoff = time.Minute

// claimSeen returns when this node first saw the claim.
func (r *retryState) claimSeen(t model.Token, now time.Time) time.Time {
	if r.otherClaim != t {
		r.otherClaim, r.otherClaimSeen = t, now
	}
	return r.otherClaimSeen
}

// keepOverlay remembers the newest overlay of this node.
func (r *retryState) keepOverlay(o model.Overlay) { r.lastOverlay, r.localOnly = &o, false }

// keepUnsent remembers a message that could not be sent. Its alerts stay in doubt on this
// node only, so that one which resolves before it was ever notified still gets its
// resolved notification.
func (r *retryState) keepUnsent(doubt model.Overlay) { r.lastOverlay, r.localOnly = &doubt, true }

// unsentOverlay returns the overlay of a message that could not be sent, if the ledger's
// generation is still gen.
func (r *retryState) unsentOverlay(gen uint64) []model.Overlay {
	if !r.localOnly || r.lastOverlay.BaseGen != gen {
		return nil
	}
	return []model.Overlay{*r.lastOverlay}
}

// settled remembers the overlays that were known when a message was settled.
func (r *retryState) settled(knowing []model.Overlay) { r.settledWith = marksOf(knowing) }

// withoutSuperseded drops the overlays that a later message of this node includes: those
// that its own overlay is based on, while that exists, and those known at its last
// settlement. They may not be merged yet, and would make the node notify the same again
// and again.
func (r *retryState) withoutSuperseded(overlays []model.Overlay, self model.NodeID) []model.Overlay {
	if len(overlays) == 0 {
		return nil
	}
	var included []model.OverlayMark
	if i := slices.IndexFunc(overlays, func(o model.Overlay) bool { return o.Origin == self }); i >= 0 {
		included = overlays[i].Includes
	}
	return slices.DeleteFunc(slices.Clone(overlays), func(o model.Overlay) bool {
		return covered(o, r.settledWith) || covered(o, included)
	})
}

func covered(o model.Overlay, by []model.OverlayMark) bool {
	return slices.ContainsFunc(by, func(m model.OverlayMark) bool { return m.Covers(o) })
}

func marksOf(overlays []model.Overlay) []model.OverlayMark {
	var out []model.OverlayMark
	for _, o := range overlays {
		out = append(out, model.OverlayMark{Origin: o.Origin, Epoch: o.Epoch, Seq: o.Seq})
	}
	return out
}

// withLastOverlay adds this node's last overlay if it is missing, because it could not be
// written to the disk. Without it the node would send the same message again and again.
func (r *retryState) withLastOverlay(overlays []model.Overlay) []model.Overlay {
	if r.lastOverlay == nil {
		return overlays
	}
	out := make([]model.Overlay, 0, len(overlays)+1)
	for _, o := range overlays {
		if o.Origin != r.lastOverlay.Origin {
			out = append(out, o)
		} else if (model.OverlayMark{Origin: o.Origin, Epoch: o.Epoch, Seq: o.Seq}).Covers(*r.lastOverlay) {
			return overlays
		}
	}
	return append(out, *r.lastOverlay)
}
