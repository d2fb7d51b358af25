package cluster_test

import (
	"context"
	"strconv"
	"testing"
	"time"
)

// However long a node was down, it receives the missed entries within a second of its start,
// without waiting for Raft's backoff.
func TestReplicationResumesAtOnce(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		leader := leaderOf(nodes...)
		for _, away := range []time.Duration{5 * time.Second, 34 * time.Second, 3 * time.Minute} {
			dead := except(nodes, leader)[0]
			dead.crash()
			time.Sleep(away)
			leader.put("meanwhile" + away.String())
			again := h.start(dead.i, peers(1, 2, 3))
			took := h.until(time.Minute, "the node has the write that it missed", func() bool { return again.has("meanwhile" + away.String()) })
			if took > time.Second {
				t.Errorf("after %v of downtime the node took %v to catch up, want at most 1s", away, took)
			}
			for i, n := range nodes {
				if n == dead {
					nodes[i] = again
				}
			}
			h.until(10*time.Second, "the node is ready", again.isReady)
		}
		stopAll(nodes...)
	})
}

// A proposal waits only for the network, never for a timer, even on a follower that receives the
// entry after it was committed.
func TestFollowersLearnOfACommitAtOnce(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		leader := leaderOf(nodes...)
		const delay = time.Millisecond
		h.net.Delay(ip(leader.i), ip(except(nodes, leader)[0].i), delay)
		for i := range 30 {
			time.Sleep(70 * time.Millisecond)
			n, began := nodes[i%3], time.Now()
			n.put(strconv.Itoa(i))
			// Some proposals have to dial first.
			if took := time.Since(began); took > 15*delay {
				t.Errorf("a proposal of node %d took %v, want at most %v", n.i, took, 15*delay)
			}
		}
		stopAll(nodes...)
	})
}

// Replication stops for a removed node, and for a node that is down while the leader changes. The
// bubble fails if a goroutine leaks.
func TestReplicationToARemovedNodeEnds(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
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
		rest[0].put("after")
		time.Sleep(5 * time.Second)
		stopAll(rest...)
	})
}
