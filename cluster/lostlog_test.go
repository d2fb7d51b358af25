package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/fsm/model"
)

// damageLog applies f to the Raft log of a stopped node.
func (h *harness) damageLog(i int, f func(path string) error) {
	h.Helper()
	if err := f(filepath.Join(h.dir(i), "raft", "raft.db")); err != nil {
		h.Fatal(err)
	}
}

func truncated(path string) error { return os.Truncate(path, 200) }

func emptied(path string) error { return os.Truncate(path, 0) }

func scribbled(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	junk := []byte(strings.Repeat("scribble", 2048))
	if _, err := f.WriteAt(junk, 0); err != nil {
		return err
	}
	return f.Close()
}

func TestNodeThatLostItsLogRejoinsUnderANewID(t *testing.T) {
	for name, damage := range map[string]func(string) error{
		"missing": os.Remove, "truncated": truncated, "empty": emptied, "scribbled": scribbled,
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(h *harness) {
				nodes := h.trio()
				nodes[0].put("kept")
				h.sameState(nodes...)
				lost := except(nodes, leaderOf(nodes...))[0]
				rest := except(nodes, lost)
				old, id := lost.ID(), lost.Status().Cluster.ID
				lost.stop()
				rest[0].put("meanwhile")
				h.damageLog(lost.i, damage)
				again := h.start(lost.i, peers(1, 2, 3), expect(3))
				<-again.Ready()
				if again.ID() == old {
					h.Errorf("the node restarted under its old ID, so it could vote twice")
				}
				h.until(10*time.Second, "the node votes under its new ID, and its old ID is removed", func() bool {
					return isVoter(rest[0], again.ID()) && !isVoter(rest[0], old) && rest[0].Peers.Quorum().Voters == 3
				})
				if again.Status().Cluster.ID != id || !again.has("kept") || !again.has("meanwhile") {
					h.Errorf("the node is in cluster %s, want cluster %s with both silences", again.Status().Cluster.ID, id)
				}
				if aside, _ := filepath.Glob(filepath.Join(h.dir(lost.i), "raft.damaged-*")); len(aside) != 1 {
					h.Errorf("Raft directories set aside = %v, want one", aside)
				}
				again.put("after")
				h.sameState(append(rest, again)...)
				stopAll(append(rest, again)...)
			})
		})
	}
}

func TestLoneNodeThatLostItsLogContinuesFromItsState(t *testing.T) {
	bubble(t, func(h *harness) {
		n := h.start(1)
		<-n.Ready()
		n.put("kept")
		id, self := n.Status().Cluster.ID, n.ID()
		n.stop()
		h.damageLog(1, truncated)
		n = h.start(1)
		<-n.Ready()
		if s := n.Status(); s.Cluster.ID != id || n.ID() != self || !n.has("kept") {
			h.Errorf("restarted as node %s of cluster %s, has the silence: %v; want the same IDs and the silence", n.ID(), s.Cluster.ID, n.has("kept"))
		}
		if !strings.Contains(h.log(1), "Rebuilding the single-node cluster from its state") {
			h.Error("the log does not warn about lost writes")
		}
		n.put("after")
		n.stop()
		n = h.start(1)
		<-n.Ready()
		if !n.has("kept") || !n.has("after") {
			h.Error("a write is missing after another restart")
		}
		// Other nodes can still join it with the rebuilt log.
		b := h.start(2, peers(1))
		<-b.Ready()
		if !b.has("kept") || !b.has("after") {
			h.Error("the node that joined lacks a write")
		}
		h.sameState(n, b)
		stopAll(b, n)
	})
}

func TestLoneNodeThatLostEverythingKeepsItsClusterID(t *testing.T) {
	bubble(t, func(h *harness) {
		n := h.start(1)
		<-n.Ready()
		id := n.Status().Cluster.ID
		time.Sleep(time.Second)
		n.stop()
		h.damageLog(1, truncated)
		if err := os.Remove(filepath.Join(h.dir(1), "state.db")); err != nil {
			h.Fatal(err)
		}
		n = h.start(1)
		<-n.Ready()
		if got := n.Status().Cluster.ID; got != id {
			h.Errorf("cluster %s, want %s", got, id)
		}
		n.put("x")
		n.stop()
	})
}

func TestLostStateFileIsReplayedFromTheLog(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		nodes[0].put("kept")
		h.sameState(nodes...)
		ids := make([]model.NodeID, 3)
		for i, n := range nodes {
			ids[i] = n.ID()
		}
		stopAll(nodes...)
		for i := range nodes {
			if err := os.Remove(filepath.Join(h.dir(i+1), "state.db")); err != nil {
				h.Fatal(err)
			}
			nodes[i] = h.start(i+1, peers(1, 2, 3), expect(3))
		}
		for i, n := range nodes {
			<-n.Ready()
			if n.ID() != ids[i] || !n.has("kept") {
				h.Errorf("node %d restarted as %s, has the silence: %v; want the same ID and the silence", n.i, n.ID(), n.has("kept"))
			}
		}
		h.sameState(nodes...)
		stopAll(nodes...)
	})
}

// The node that bootstrapped the cluster has no --cluster.peer, but its state lists the other
// nodes.
func TestFirstNodeFindsTheOthersWithoutFlags(t *testing.T) {
	bubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		b := h.start(2, peers(1), func(o *cluster.Options) { o.Gossip.ReconnectInterval = time.Hour })
		c := h.start(3, peers(1), func(o *cluster.Options) { o.Gossip.ReconnectInterval = time.Hour })
		<-b.Ready()
		<-c.Ready()
		h.until(5*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 })
		b.put("kept")
		h.sameState(a, b, c)
		a.stop()
		h.damageLog(1, truncated)
		a = h.start(1)
		<-a.Ready()
		if !a.has("kept") {
			h.Error("the restarted node lacks a write")
		}
		h.until(10*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 && b.Peers.Quorum().Voters == 3 })
		stopAll(a, b, c)
	})
}

// The node has no --cluster.peer, no state and no log, but its identity records that it had added
// other nodes.
func TestFirstNodeThatLostEverythingDoesNotBootstrapAgain(t *testing.T) {
	bubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		b, c := h.start(2, peers(1)), h.start(3, peers(1))
		<-b.Ready()
		<-c.Ready()
		h.until(5*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 && b.Peers.Quorum().Voters == 3 })
		b.put("kept")
		old, id := a.ID(), a.Status().Cluster.ID
		a.stop()
		h.damageLog(1, truncated)
		if err := os.Remove(filepath.Join(h.dir(1), "state.db")); err != nil {
			h.Fatal(err)
		}
		a = h.start(1)
		<-a.Ready()
		if a.ID() == old || a.Status().Cluster.ID != id || !a.has("kept") {
			h.Errorf("restarted as node %s (was %s) of cluster %s, has the silence: %v; want a new ID, the same cluster and the silence", a.ID(), old, a.Status().Cluster.ID, a.has("kept"))
		}
		h.until(10*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 && b.Peers.Quorum().Voters == 3 })
		h.sameState(a, b, c)
		stopAll(a, b, c)
	})
}

// A machine that lost its disk returns as a new node at the old address. Raft requests a vote from
// whichever node listens there, and a node with an empty log would vote for any candidate. With
// that vote, a node that missed the newest entries could become the leader, and those entries would
// be lost (I14).
func TestNewNodeDoesNotInheritTheOldNodesVote(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		leader := leaderOf(nodes...)
		slept, lost := except(nodes, leader)[0], except(nodes, leader)[1]
		slept.kill()
		lost.put("kept")
		lost.kill()
		leader.kill()
		h.net.Heal()
		if err := os.RemoveAll(h.dir(lost.i)); err != nil {
			h.Fatal(err)
		}
		again, awake := h.start(lost.i, peers(1, 2, 3)), h.start(slept.i, peers(1, 2, 3))
		time.Sleep(30 * time.Second)
		if n := leaderOf(again, awake); n != nil {
			h.Fatalf("node %s leads without the newest entries", n.ID())
		}
		back := h.start(leader.i, peers(1, 2, 3))
		h.until(30*time.Second, "the silence is on all nodes", func() bool {
			return again.has("kept") && awake.has("kept") && back.has("kept")
		})
		h.until(30*time.Second, "the new node votes in place of the old", func() bool {
			return isVoter(back, again.ID()) && !isVoter(back, lost.ID())
		})
		stopAll(again, awake, back)
	})
}
