package dispatcher

import (
	"time"

	"tocsin/fsm/model"
)

const (
	// turnInterval is the time between the turns of two consecutive ranks to claim.
	turnInterval = 500 * time.Millisecond
	// mergeTimeout is how long a claim waits for overlays to be merged once there is a quorum.
	mergeTimeout = 5 * time.Second
)

// turnState tracks when it is this node's turn to send the message that is due.
type turnState struct {
	// dueSince is the tick since which the message is due. start is when the turns to claim
	// started: at that tick, or at the last failure.
	dueSince, start time.Time
	// failures is the ledger's count of failed sends, as last seen.
	failures uint32
	// rateLimited is set while the message waits for the rate limiter. The turns start afterwards.
	rateLimited bool
	// claim is the last live claim seen, and claimSeen is when it was first seen. claimEnd is when
	// its lease has certainly expired; it is set only without a quorum.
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
		t.rateLimited, t.dueSince, t.start = false, now, now
	case t.dueSince.IsZero():
		t.dueSince, t.start = tick, tick
	case t.failures != failures:
		t.start = now
	}
	t.failures = failures
}

// reset forgets the message that was due. A claim can outlive it, and is kept.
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
		return time.Time{} // nothing is sent on it
	}
	// Without a quorum the claim can neither be renewed nor expire, so time the lease locally.
	turn.claimEnd = turn.claimSeen.Add(leaseTTL)
	return earlier(turn.claimEnd, dec.now.Add(checkInterval))
}

// takeTurn sets the action of a decision whose message only has to wait for this node's turn.
func (d *delivery) takeTurn(dec *decision) {
	turn := &dec.state.turn
	if !dec.mode.degraded {
		turn.degraded = degradedTurn{}
		rank, nodes := d.opts.Peers.Rank(d.key)
		dec.action = actionClaim
		if at := turn.claimAt(rank, nodes, dec.unmerged, dec.now); at.After(dec.now) {
			dec.action, dec.until = actionWait, at
		}
		return
	}

	turn.unmergedSince = time.Time{}
	switch {
	case dec.mode.quorumReturned && !dec.state.quorum.failedAfterOutage:
		// Ranks cannot be trusted for a send without a claim now. Until gossip has caught up with
		// the new quorum, each node considers its peers ineligible and ranks itself first.
		dec.action, dec.afterOutage = actionClaim, true
	case d.dispatcher.quorum.mayProbe(dec.now):
		dec.action, dec.probe = actionClaim, true
	default:
		// The turns start after the waits that all nodes share, which would otherwise use up part
		// of the first rank's turn.
		turnsStart := later(later(turn.dueSince, dec.mode.sendFrom), turn.claimEnd)
		rank, _ := d.opts.Peers.Rank(d.key)
		dec.action = actionSendDegraded
		if at := turn.degraded.startsAt(rank, turnsStart, dec.now, d.opts.PeerTimeout); at.After(dec.now) {
			dec.action, dec.until = actionWait, earlier(at, dec.now.Add(checkInterval))
		}
	}
}

// claimAt returns when the node with this rank may claim (I12). After each failure, the next rank
// goes first.
func (t *turnState) claimAt(rank, nodes int, unmerged bool, now time.Time) time.Time {
	if nodes > 0 {
		rank = ((rank-int(t.failures%uint32(nodes)))%nodes + nodes) % nodes
	}
	at := t.start.Add(time.Duration(rank) * turnInterval)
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
// ranks, one peer timeout apart. When gossip gives up on the nodes ahead, the remaining nodes move
// up at the same moment, and by their new ranks they would all be due at once. So a node that moves
// up waits another peer timeout for each node still ahead, but never longer than at its old rank.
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
