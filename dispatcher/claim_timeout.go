package dispatcher

import "time"

// minClaimTimeout is the timeout of a claim once the grace period is over.
const minClaimTimeout = 500 * time.Millisecond

// quorumWait limits how long one message waits for a claim. It complements quorumState, which
// tracks the quorum for the whole node: the claims of one message can keep failing while the node's
// quorum looks healthy.
type quorumWait struct {
	// since is when the message started to wait for a quorum, or zero.
	since time.Time
	// rejected is set if the cluster will not grant a claim, so the message is sent without one.
	// ineligibleSince is when the cluster first denied a claim because this node is ineligible.
	rejected        bool
	ineligibleSince time.Time
	// firstTimeout is the start of the first claim that timed out despite a quorum. starvedAt is
	// the end of the grace period that began then. It is set if claims are still timing out at that
	// point, and the message is then sent without a claim.
	firstTimeout, starvedAt time.Time
	// failedAfterOutage is set if a claim got no response after the quorum had returned. The message
	// does not wait for a second claim, because a flapping quorum could delay it forever.
	failedAfterOutage bool
}

// adjustMode returns the node's mode m, adjusted for this message in two ways. First, a message
// that cannot get a claim is degraded even on a healthy node. Second, a message waits for at most
// one grace period, even if a flapping quorum starts a new period with each loss.
func (w *quorumWait) adjustMode(m mode, now time.Time) mode {
	switch {
	case m.degraded:
	case w.rejected:
		m = mode{degraded: true, sendFrom: now}
	case !w.starvedAt.IsZero():
		m = mode{degraded: true, sendFrom: w.starvedAt}
	}
	switch {
	case m.stable || m.peersSend:
		w.since = time.Time{}
	case m.degraded && w.since.IsZero():
		w.since = now
	}
	if m.degraded && !w.since.IsZero() {
		m.sendFrom = earlier(m.sendFrom, w.since.Add(m.gracePeriod))
	}
	return m
}

// claimTimeout returns the timeout of the next claim. It is shorter if the message has already
// waited for a quorum.
func (w *quorumWait) claimTimeout(m mode) time.Duration {
	if w.since.IsZero() {
		return claimTimeout
	}
	return min(claimTimeout, max(0, time.Until(w.since.Add(m.gracePeriod)))+minClaimTimeout)
}

// claimTimedOut records that a claim timed out despite a quorum, and gives up on claims after
// gracePeriod. quorumState alone would miss this case, because any response resets its timer. On a
// slow disk, for example, some claims succeed while others keep timing out.
func (w *quorumWait) claimTimedOut(proposedAt, now time.Time, gracePeriod time.Duration) {
	if w.firstTimeout.IsZero() {
		w.firstTimeout = proposedAt
	}
	if end := w.firstTimeout.Add(gracePeriod); !now.Before(end) {
		w.starvedAt = end
	}
}

// forgetTimeouts undoes claimTimedOut.
func (w *quorumWait) forgetTimeouts() { w.firstTimeout, w.starvedAt = time.Time{}, time.Time{} }

// onProgress ends the wait, after a claim was granted or a message was settled.
func (w *quorumWait) onProgress() {
	w.since = time.Time{}
	w.forgetTimeouts()
}

// skipsClaim reports whether the message is sent without a claim even if there is a quorum.
func (w *quorumWait) skipsClaim() bool { return w.rejected || !w.starvedAt.IsZero() }
