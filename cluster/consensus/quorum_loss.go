package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// minQuorumLoss is the shortest time without a leader that is recorded. An ordinary election takes
// less.
const minQuorumLoss = 10 * time.Second

// withoutLeaderFor returns for how long the cluster is known to have had no leader before this node
// won the election. It returns 0 if there was no earlier leader.
//
// This node may merely have been cut off or stopped. But an elected node has every committed entry,
// and a leader appends one at least every gcInterval. So there was a leader at the last entry of an
// earlier term, and none gcInterval after it. Between the two, the node's own observation counts.
func (r *Raft) withoutLeaderFor(e *engine) time.Duration {
	var entry raft.Log
	for index, term := e.raft.LastIndex(), e.raft.CurrentTerm(); entry.Term == 0 || entry.Term >= term; index-- {
		if index == 0 || e.logs.GetLog(index, &entry) != nil {
			return 0
		}
	}
	if entry.AppendedAt.IsZero() {
		return 0 // the entry of a bootstrap
	}
	sinceEntry := time.Since(entry.AppendedAt)
	observed, hadQuorum := r.quorum.lastOutage()
	if hadQuorum {
		return min(sinceEntry, observed)
	}
	return min(sinceEntry, max(observed, sinceEntry-gcInterval))
}

// recordQuorumLoss records the time without a leader that this term has ended, for the history.
func (t *Term) recordQuorumLoss(loss model.QuorumLoss) {
	r := loss.Record()
	if _, err := t.Propose(t.ctx, command.PutRecord{Record: r.Kind, Name: r.Name, Body: r.Body}); err != nil && t.ctx.Err() == nil {
		t.r.log.Warn("Failed to record quorum loss", "err", err)
	}
}
