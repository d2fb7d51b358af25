package consensus

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/cluster/transport"
	"tocsin/dispatcher/loop"
	"tocsin/fsm/model"
)

// Transfer transfers leadership to target or, if target is empty, to any eligible voter.
//
// The target must first show that it has caught up. Raft's own choice could be a dead node, and
// Raft would wait for an unreachable or lagging target until it times out. Two such timeouts in one
// term can leave Raft in the transfer state forever, where it rejects all entries (hashicorp/raft
// issue 696).
func (t *Term) Transfer(ctx context.Context, target model.NodeID) error {
	for _, s := range t.e.configuration().Servers {
		isOtherVoter := s.Voter && s.ID != t.e.id
		matchesTarget := target == "" || s.ID == target
		if !isOtherVoter || !matchesTarget || !t.isReachable(s.ID) {
			continue
		}
		if (target != "" || t.r.opts.Peers.CanLead(s.ID)) && t.awaitCaughtUp(ctx, s) {
			err := t.change(ctx, func() raft.Future {
				return t.e.raft.LeadershipTransferToServer(raft.ServerID(s.ID), raft.ServerAddress(s.Address))
			})
			if err != nil {
				wake(t.e.transferFailed)
			}
			return err
		}
	}
	return &transport.RemoteError{Code: transport.CodeBusy, Message: "no eligible voter is reachable and up to date"}
}

var errTransferStuck = errors.New("leadership transfer is stuck")

// watchTransfers restarts the engine if Raft keeps rejecting entries after a failed leadership
// transfer. Raft reports the failure after one election timeout, but stays in the transfer state
// for as long as the target does not respond. So watchTransfers waits for two more election
// timeouts before the restart. It returns when ctx is canceled.
func (e *engine) watchTransfers(ctx context.Context, electionTimeout time.Duration, log *slog.Logger) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.transferFailed:
		}
		deadline := time.Now().Add(2 * electionTimeout)
		for errors.Is(e.barrier(ctx), raft.ErrLeadershipTransferInProgress) && loop.Sleep(ctx, electionTimeout/10) {
			if time.Now().After(deadline) {
				log.Warn("Leadership transfer is stuck; restarting Raft on this node")
				e.fail(&resetError{errTransferStuck, func() {}})
				return
			}
		}
	}
}

// isReachable reports whether heartbeats reach a node.
func (t *Term) isReachable(id model.NodeID) bool { return t.e.trans.isReachable(raft.ServerID(id)) }

const handOverAttempts = 3

// HandOver tries to transfer leadership before this node stops. It gives up when ctx is done.
func (r *Raft) HandOver(ctx context.Context) {
	for range handOverAttempts {
		t := r.term.Load()
		if t == nil || len(t.Configuration().Voters()) < 2 {
			return
		}
		err := t.Transfer(ctx, "")
		if err == nil {
			r.log.Info("Transferred leadership")
			return
		}
		r.log.Debug("Failed to transfer leadership", "err", err)
		loop.Sleep(ctx, 100*time.Millisecond)
	}
}
