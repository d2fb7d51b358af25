package cluster_test

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/fsm/command"
)

// However long a node was down, it receives the missed entries within a second of its start,
// without waiting for Raft's backoff.
func TestReplicationResumesAtOnce(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		for _, downtime := range []time.Duration{5 * time.Second, 34 * time.Second, 3 * time.Minute} {
			dead := except(nodes, leader)[0]
			dead.crash()
			time.Sleep(downtime)
			leader.putSilence("meanwhile" + downtime.String())
			restarted := h.start(dead.num, withPeers(1, 2, 3))
			took := h.waitFor(time.Minute, "the node has the write that it missed", func() bool { return restarted.hasSilence("meanwhile" + downtime.String()) })
			if took > time.Second {
				t.Errorf("after %v of downtime the node took %v to catch up, want at most 1s", downtime, took)
			}
			for i, n := range nodes {
				if n == dead {
					nodes[i] = restarted
				}
			}
			h.waitFor(10*time.Second, "the node is ready", restarted.isReady)
		}
		stopAll(nodes...)
	})
}

// A follower gets a request that takes far longer than Raft's timeout. Until then, all nodes report it
// as behind.
func TestFollowerBehindASlowLinkCatchesUp(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		others := except(nodes, leader)
		others[0].stop()
		for i := range 6 {
			large := silenceCommand(strconv.Itoa(i)).(command.PutSilence)
			large.Silence.Comment = strings.Repeat("x", 800_000)
			_, err := leader.Raft.Propose(h.Context(), large)
			h.noError(err)
		}
		leader.putSilence("last")
		time.Sleep(15 * time.Second)
		h.net.Delay(ip(leader.num), ip(others[0].num), 300*time.Millisecond) // 64 KiB at a time, so 22 s in all
		reg := newRegistry()
		far := h.start(others[0].num, withPeers(1, 2, 3), func(o *cluster.Options) { o.Registerer = reg })
		nodes = []*node{leader, others[1], far}
		checkBehind := func(when string, want bool, wantVoters float64) {
			t.Helper()
			for _, n := range nodes {
				for _, p := range n.Status().Peers {
					if p.Behind != (want && p.ID == far.ID()) {
						t.Errorf("%s: node %d reports Behind = %t for %s", when, n.num, p.Behind, p.Name)
					}
				}
			}
			if got := gather(t, reg)["tocsin_raft_voters_reachable"]; got != wantVoters {
				t.Errorf("%s: tocsin_raft_voters_reachable = %v, want %v", when, got, wantVoters)
			}
		}
		time.Sleep(21 * time.Second)
		checkBehind("during the transfer", true, 2)
		h.waitFor(20*time.Second, "the follower has caught up", func() bool { return far.hasSilence("last") })
		time.Sleep(6 * time.Second)
		checkBehind("after the transfer", false, 3)
		stopAll(nodes...)
	})
}

// A proposal waits only for the network, never for a timer, even on a follower that receives the
// entry after it was committed.
func TestFollowersLearnOfACommitAtOnce(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		const delay = time.Millisecond
		h.net.Delay(ip(leader.num), ip(except(nodes, leader)[0].num), delay)
		for i := range 30 {
			time.Sleep(70 * time.Millisecond)
			n, began := nodes[i%3], time.Now()
			n.putSilence(strconv.Itoa(i))
			// Some proposals have to dial first.
			if took := time.Since(began); took > 15*delay {
				t.Errorf("a proposal of node %d took %v, want at most %v", n.num, took, 15*delay)
			}
		}
		stopAll(nodes...)
	})
}

// Replication stops for a removed node, and for a node that is down while the leader changes. The
// bubble fails if a goroutine leaks.
func TestReplicationToARemovedNodeEnds(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		dead := except(nodes, leader)[0]
		rest := except(nodes, dead)
		dead.crash()
		time.Sleep(5 * time.Second)
		for range 4 {
			if err := rest[0].Members.TransferLeadership(context.Background(), ""); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
		}
		if err := rest[0].remove(dead.ID()); err != nil {
			t.Fatal(err)
		}
		rest[0].putSilence("after")
		time.Sleep(5 * time.Second)
		stopAll(rest...)
	})
}
