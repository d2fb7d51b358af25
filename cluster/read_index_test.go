package cluster_test

import (
	"testing"
	"time"

	"tocsin/cluster"
)

// A deposed leader still reaches a non-voter, and its lease has not run out. Neither node may
// claim to be up to date (I14).
func TestCatchUpWithADeposedLeader(t *testing.T) {
	inBubble(t, func(h *harness) {
		longLease := func(o *cluster.Options) {
			o.Timing.HeartbeatTimeout, o.Timing.ElectionTimeout, o.Timing.LeaderLeaseTimeout = time.Minute, time.Minute, time.Minute
		}
		oldLeader := h.start(1, withPeers(1, 2, 3), withExpect(3), longLease)
		rest := []*node{h.start(2, withPeers(1, 2, 3), withExpect(3)), h.start(3, withPeers(1, 2, 3), withExpect(3))}
		time.Sleep(20 * time.Second)
		nonVoter := h.start(4, withPeers(1, 2, 3), withToken(oldLeader.createJoinToken(time.Hour, 1)))
		nonVoter.Peers.SetDraining(true) // keeps it from being promoted
		defer stopAll(oldLeader, rest[0], rest[1], nonVoter)
		h.waitFor(time.Minute, "the fourth node joins", nonVoter.isReady)
		if err := oldLeader.Members.TransferLeadership(h.Context(), oldLeader.ID()); err != nil {
			h.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		if err := nonVoter.Raft.CatchUp(h.Context()); err != nil {
			h.Fatal(err)
		}

		h.net.Split([]string{ip(1), ip(4)}, []string{ip(2), ip(3)})
		h.waitFor(20*time.Second, "a successor", func() bool { return leaderOf(rest...) != nil })
		leaderOf(rest...).putSilence("acknowledged")
		if leaderOf(oldLeader) == nil {
			h.Fatal("the old leader has stepped down already")
		}
		for _, n := range []*node{oldLeader, nonVoter} {
			if err := n.Raft.CatchUp(h.Context()); err == nil {
				h.Errorf("node %d: CatchUp() succeeded (has the write: %v), want an error", n.num, n.hasSilence("acknowledged"))
			}
		}
		// A leader cannot stop before it has stepped down. This leader's lease is longer than the
		// shutdown timeout, so let it learn of its successor first.
		h.net.Heal()
		h.waitFor(time.Minute, "the old leader steps down", func() bool { return leaderOf(oldLeader) == nil })
	})
}
