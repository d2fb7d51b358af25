package dispatcher

import (
	"cmp"
	"time"

	"tocsin/fsm/model"
)

const (
	// turnInterval is how much later than the preceding rank a node may claim.
	turnInterval = 500 * time.Millisecond
	// mergeTimeout is how long a claim waits for overlays to be merged once there is a quorum.
	mergeTimeout = 5 * time.Second
)

// turnState tracks when it is this node's turn to send the message that is due.
type turnState struct {
	// dueSince is the tick at which the message became due. turnsStart is when the nodes started to
	// take turns to claim: at that tick, or at the last failure.
	dueSince, turnsStart time.Time
	// failures is the ledger's count of failed sends, as last seen.
	failures uint32
	// rateLimited is set while the message waits for the rate limiter. The turns start afterwards.
	rateLimited bool
	// lostQuorum is set if the message has been due without a quorum. tried is set once it may have
	// been attempted. See postponeTimer.
	lostQuorum, tried bool
	// claim is the token of the last live claim that this node saw, and claimSeen is when it first
	// saw it. claimEnd is when the claim's lease has certainly expired; it is set only without a
	// quorum.
	claim               model.Token
	claimSeen, claimEnd time.Time
	// unmergedSince is when this node first saw both a quorum and unmerged overlays for the key.
	unmergedSince time.Time
	// partnerSince is when the message was first left to the partner cluster.
	partnerSince time.Time
	degraded     degradedTurn
}

// observe starts the turns for a new message, and restarts them after each failure.
func (t *turnState) observe(tick time.Time, failures uint32, now time.Time) {
	switch {
	case t.rateLimited:
		t.rateLimited, t.dueSince, t.turnsStart = false, now, now
	case t.dueSince.IsZero():
		t.dueSince, t.turnsStart = tick, tick
	case t.failures != failures:
		t.turnsStart = now
	}
	t.failures = failures
}

// reset forgets the message that was due. It keeps the fields about the live claim, which can
// outlast the message.
func (t *turnState) reset() {
	*t = turnState{claim: t.claim, claimSeen: t.claimSeen, claimEnd: t.claimEnd}
}

// liveClaimWait returns the time until which the delivery waits for a live claim on its key, or the
// zero time if there is none to wait for.
func (d *delivery) liveClaimWait(dec *decision) time.Time {
	c, turn := dec.entry.Claim, &dec.state.turn
	if c == nil {
		return time.Time{}
	}
	if turn.claim != c.Token {
		turn.claim, turn.claimSeen = c.Token, dec.now
	}
	switch sends := d.dispatcher.sends; {
	case dec.mode.stable:
		// The end of the claim changes the entry, which wakes the delivery.
		return dec.now.Add(2 * checkInterval)
	case !dec.mode.degraded:
		// A quorum that has just returned may be lost again before the claim ends.
		return dec.now.Add(checkInterval)
	case sends.isOwn(c.Token) && !sends.has(d.key, c.Token):
		return time.Time{} // this process made the claim, and is not sending on it
	}
	// Without a quorum the claim can neither be renewed nor expire, so time the lease locally.
	turn.claimEnd = turn.claimSeen.Add(leaseTTL)
	return earlier(turn.claimEnd, dec.now.Add(checkInterval))
}

// takeTurn sets the action of a decision, once nothing but this node's turn can delay the message.
func (d *delivery) takeTurn(dec *decision) {
	turn, w := &dec.state.turn, &dec.state.quorum
	dec.action, dec.until = actionWait, dec.now.Add(checkInterval)
	if dec.mode.peersSend {
		return
	}
	if !dec.mode.degraded && !w.skipsClaim() {
		turn.degraded = degradedTurn{}
	}
	fallbackRank := d.opts.Peers.FallbackRank(d.key)
	bypassAt := d.bypassAt(dec, fallbackRank)
	if dec.mode.degraded || w.skipsClaim() {
		if !bypassAt.After(dec.now) {
			dec.action = actionSendDegraded
			return
		}
		dec.until = earlier(dec.until, bypassAt)
	}
	if dec.mode.degraded || w.rejected {
		turn.unmergedSince = time.Time{}
		return
	}

	rank, nodes := d.opts.Peers.Rank(d.key)
	if nodes > 0 { // after each failure, the next rank goes first
		rank = ((rank-int(turn.failures%uint32(nodes)))%nodes + nodes) % nodes
	}
	offset := time.Duration(rank) * turnInterval
	if dec.mode.slow && dec.mode.inTouch && turn.failures == 0 {
		// The first node may be sending without a claim, so a claim would not exclude it.
		offset = time.Duration(fallbackRank) * d.opts.PeerTimeout
	}
	if at := turn.claimAt(offset, dec.unmerged, dec.now); at.After(dec.now) {
		dec.until = earlier(dec.until, at)
		return
	}
	dec.action, dec.until = actionClaim, bypassAt
}

// bypassAt returns when this node sends the message without a claim, unless the ledger responds.
func (d *delivery) bypassAt(dec *decision, rank int) time.Time {
	turn, w := &dec.state.turn, &dec.state.quorum
	since := cmp.Or(w.since, dec.now)
	deadline := since.Add(dec.mode.gracePeriod)
	isNews := dec.reason == model.ReasonFirst || dec.reason == model.ReasonNewAlerts || dec.reminds
	switch {
	case w.rejected:
		deadline = since
	case rank > 0 || !isNews || !dec.mode.inTouch:
	case dec.mode.slow: // the time spent behind other messages' claims counts too
		deadline = earlier(deadline, turn.dueSince.Add(claimTimeout))
	default:
		deadline = earlier(deadline, later(since, turn.dueSince).Add(claimTimeout))
	}
	// Start the turns after the waits that all nodes share. Otherwise those waits would use up part
	// of the first rank's turn.
	start := later(later(turn.dueSince, deadline), later(turn.claimEnd, dec.partnerUntil))
	return turn.degraded.startsAt(rank, start, dec.now, d.opts.PeerTimeout)
}

// claimAt returns when a node may claim whose turn begins at the given offset (I12).
func (t *turnState) claimAt(offset time.Duration, unmerged bool, now time.Time) time.Time {
	at := t.turnsStart.Add(offset)
	if !unmerged {
		t.unmergedSince = time.Time{}
		return at
	}
	if t.unmergedSince.IsZero() {
		t.unmergedSince = now
	}
	return later(at, t.unmergedSince.Add(mergeTimeout))
}

// degradedTurn computes when a node may send without a quorum. Nodes send in the order of their
// ranks, one peer timeout apart.
//
// Ranks can change during the wait. When gossip declares the nodes ahead dead, all remaining nodes
// move up at the same moment. Their new turns may already be in the past, so they would all send at
// once. To prevent that, a node that moves up waits another peer timeout for each node still ahead
// of it. It never waits longer than it would have at its old rank.
type degradedTurn struct {
	// rank is the last rank seen, maxRank is the largest, and movedUp is when the rank last
	// decreased.
	rank, maxRank int
	movedUp       time.Time
}

// startsAt records the current rank and returns the start of that rank's turn. The first turn
// begins at turnsStart, and each turn lasts for turnLength.
func (t *degradedTurn) startsAt(rank int, turnsStart, now time.Time, turnLength time.Duration) time.Time {
	if rank < t.rank {
		t.movedUp = now
	}
	t.rank, t.maxRank = rank, max(t.maxRank, rank)
	offset := time.Duration(rank) * turnLength
	at := turnsStart.Add(offset)
	if t.movedUp.IsZero() {
		return at
	}
	return later(at, earlier(turnsStart.Add(time.Duration(t.maxRank)*turnLength), t.movedUp.Add(offset)))
}
