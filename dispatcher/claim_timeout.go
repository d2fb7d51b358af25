package dispatcher

import (
	"cmp"
	"time"

	"tocsin/fsm/model"
)

// quorumWait tracks how long one message has waited for the ledger (I10). It makes no difference
// whether the quorum is lost, flaps or is slow.
type quorumWait struct {
	// since is the loss of the quorum or the start of the first unanswered claim, or zero.
	since time.Time
	// unanswered is the token of the last claim that got no response. It may still be granted.
	// timedOut is set if the quorum has been held ever since that claim.
	unanswered model.Token
	timedOut   bool
	// rejected is set if the cluster will not grant a claim, so the message is sent without one.
	// ineligibleSince is when the cluster first denied a claim because this node is ineligible.
	rejected        bool
	ineligibleSince time.Time
}

// observe starts the wait if there is no quorum. The start is kept while the quorum flaps, so a
// message waits for only one grace period.
func (w *quorumWait) observe(m mode) {
	switch {
	case m.peersSend:
		w.since, w.timedOut = time.Time{}, false
	case m.degraded:
		w.since, w.timedOut = cmp.Or(w.since, m.lostAt), false
	case m.stable && !w.skipsClaim():
		w.since = time.Time{}
	}
}

// onProgress ends the wait, after the ledger has responded or any node has tried to send.
func (w *quorumWait) onProgress() {
	w.since, w.unanswered, w.timedOut = time.Time{}, model.Token{}, false
}

// skipsClaim reports whether the message may be sent without a claim even if there is a quorum.
func (w *quorumWait) skipsClaim() bool { return w.rejected || w.timedOut }
