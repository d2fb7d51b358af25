package turn

import (
	"time"

	"tocsin/fsm/model"
)

// fallbackTurn computes when a node may send without a claim. Nodes send in the order of their ranks, which are their
// positions from 0, one peer timeout apart.
//
// Ranks can change during the wait. When gossip declares the nodes ahead dead, all remaining nodes
// move up at the same moment. Their new turns may already be in the past, so they would all send at
// once. To prevent that, a node that moves up waits another peer timeout for each node still ahead
// of it. It never waits longer than it would have at its old rank.
type fallbackTurn struct {
	// rank is the last rank seen, maxRank is the largest, and movedUp is when the rank last decreased.
	rank, maxRank int
	movedUp       time.Time
}

// startsAt records the current rank and returns the start of that rank's turn. The first turn
// begins at turnsStart, and each turn lasts for turnLength.
func (t *fallbackTurn) startsAt(rank int, turnsStart, now time.Time, turnLength time.Duration) time.Time {
	if rank < t.rank {
		t.movedUp = now
	}
	t.rank, t.maxRank = rank, max(t.maxRank, rank)
	offset := time.Duration(rank) * turnLength
	at := turnsStart.Add(offset)
	if t.movedUp.IsZero() {
		return at
	}
	return model.MaxTime(at, model.MinTime(turnsStart.Add(time.Duration(t.maxRank)*turnLength), t.movedUp.Add(offset)))
}
