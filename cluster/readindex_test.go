package cluster_test

import (
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/members"
)

// A deposed leader still reaches a non-voter, and its lease has not run out. Neither node may
// claim to be up to date (I14).
func TestCatchUpWithADeposedLeader(t *testing.T) {
	bubble(t, func(h *harness) {
		longLease := func(o *cluster.Options) {
			o.Timing.HeartbeatTimeout, o.Timing.ElectionTimeout, o.Timing.LeaderLeaseTimeout = time.Minute, time.Minute, time.Minute
		}
		old := h.start(1, peers(1, 2, 3), expect(3), longLease)
		rest := []*node{h.start(2, peers(1, 2, 3), expect(3)), h.start(3, peers(1, 2, 3), expect(3))}
		time.Sleep(20 * time.Second)
		learner := h.start(4, peers(1, 2, 3))
		defer stopAll(old, rest[0], rest[1], learner)
		h.until(time.Minute, "the fourth node joins", learner.isReady)
		if _, err := old.Members.ChangeMember(h.Context(), members.Change{Op: members.OpDemote, Node: learner.ID()}); err != nil {
			h.Fatal(err)
		}
		if err := old.Members.TransferLeadership(h.Context(), old.ID()); err != nil {
			h.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		if err := learner.Raft.CatchUp(h.Context()); err != nil {
			h.Fatal(err)
		}

		h.net.Split([]string{ip(1), ip(4)}, []string{ip(2), ip(3)})
		h.until(20*time.Second, "a successor", func() bool { return leaderOf(rest...) != nil })
		leaderOf(rest...).put("acknowledged")
		if leaderOf(old) == nil {
			h.Fatal("the old leader has stepped down already")
		}
		for _, n := range []*node{old, learner} {
			if err := n.Raft.CatchUp(h.Context()); err == nil {
				h.Errorf("node %d: CatchUp() succeeded (has the write: %v), want an error", n.i, n.has("acknowledged"))
			}
		}
		// A leader cannot stop before it has stepped down. This leader's lease is longer than the
		// shutdown timeout, so let it learn of its successor first.
		h.net.Heal()
		h.until(time.Minute, "the old leader steps down", func() bool { return leaderOf(old) == nil })
	})
}
