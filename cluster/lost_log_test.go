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

func truncateFile(path string) error { return os.Truncate(path, 200) }

func emptyFile(path string) error { return os.Truncate(path, 0) }

func corruptFile(path string) error {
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
		"missing": os.Remove, "truncated": truncateFile, "empty": emptyFile, "scribbled": corruptFile,
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				nodes := h.startThreeNodes()
				nodes[0].putSilence("kept")
				h.assertSameState(nodes...)
				damaged := except(nodes, leaderOf(nodes...))[0]
				rest := except(nodes, damaged)
				oldID, id := damaged.ID(), damaged.Status().Cluster.ID
				damaged.stop()
				rest[0].putSilence("meanwhile")
				h.damageLog(damaged.num, damage)
				restarted := h.start(damaged.num, withPeers(1, 2, 3), withExpect(3))
				<-restarted.Ready()
				if restarted.ID() == oldID {
					h.Errorf("the node restarted under its old ID, so it could vote twice")
				}
				h.waitFor(10*time.Second, "the node votes under its new ID, and its old ID is removed", func() bool {
					return isVoter(rest[0], restarted.ID()) && !isVoter(rest[0], oldID) && rest[0].Peers.Quorum().Voters == 3
				})
				if restarted.Status().Cluster.ID != id || !restarted.hasSilence("kept") || !restarted.hasSilence("meanwhile") {
					h.Errorf("the node is in cluster %s, want cluster %s with both silences", restarted.Status().Cluster.ID, id)
				}
				if aside, _ := filepath.Glob(filepath.Join(h.dir(damaged.num), "raft.damaged-*")); len(aside) != 1 {
					h.Errorf("Raft directories set aside = %v, want one", aside)
				}
				restarted.putSilence("after")
				h.assertSameState(append(rest, restarted)...)
				stopAll(append(rest, restarted)...)
			})
		})
	}
}

func TestLoneNodeThatLostItsLogContinuesFromItsState(t *testing.T) {
	inBubble(t, func(h *harness) {
		n := h.start(1)
		<-n.Ready()
		n.putSilence("kept")
		id, self := n.Status().Cluster.ID, n.ID()
		n.stop()
		h.damageLog(1, truncateFile)
		n = h.start(1)
		<-n.Ready()
		if s := n.Status(); s.Cluster.ID != id || n.ID() != self || !n.hasSilence("kept") {
			h.Errorf("restarted as node %s of cluster %s, has the silence: %v; want the same IDs and the silence", n.ID(), s.Cluster.ID, n.hasSilence("kept"))
		}
		if !strings.Contains(h.log(1), "Rebuilding the single-node cluster from its state") {
			h.Error("the log does not warn about lost writes")
		}
		n.putSilence("after")
		n.stop()
		n = h.start(1)
		<-n.Ready()
		if !n.hasSilence("kept") || !n.hasSilence("after") {
			h.Error("a write is missing after another restart")
		}
		// Other nodes can still join it with the rebuilt log.
		b := h.start(2, withPeers(1))
		<-b.Ready()
		if !b.hasSilence("kept") || !b.hasSilence("after") {
			h.Error("the node that joined lacks a write")
		}
		h.assertSameState(n, b)
		stopAll(b, n)
	})
}

func TestLoneNodeThatLostEverythingKeepsItsClusterID(t *testing.T) {
	inBubble(t, func(h *harness) {
		n := h.start(1)
		<-n.Ready()
		id := n.Status().Cluster.ID
		time.Sleep(time.Second)
		n.stop()
		h.damageLog(1, truncateFile)
		if err := os.Remove(filepath.Join(h.dir(1), "state.db")); err != nil {
			h.Fatal(err)
		}
		n = h.start(1)
		<-n.Ready()
		if got := n.Status().Cluster.ID; got != id {
			h.Errorf("cluster %s, want %s", got, id)
		}
		n.putSilence("x")
		n.stop()
	})
}

func TestLostStateFileIsReplayedFromTheLog(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		nodes[0].putSilence("kept")
		h.assertSameState(nodes...)
		ids := make([]model.NodeID, 3)
		for i, n := range nodes {
			ids[i] = n.ID()
		}
		stopAll(nodes...)
		for i := range nodes {
			if err := os.Remove(filepath.Join(h.dir(i+1), "state.db")); err != nil {
				h.Fatal(err)
			}
			nodes[i] = h.start(i+1, withPeers(1, 2, 3), withExpect(3))
		}
		for i, n := range nodes {
			<-n.Ready()
			if n.ID() != ids[i] || !n.hasSilence("kept") {
				h.Errorf("node %d restarted as %s, has the silence: %v; want the same ID and the silence", n.num, n.ID(), n.hasSilence("kept"))
			}
		}
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

// The node that bootstrapped the cluster has no --cluster.peer, but its state lists the other
// nodes.
func TestFirstNodeFindsTheOthersWithoutFlags(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		b := h.start(2, withPeers(1), func(o *cluster.Options) { o.Gossip.ReconnectInterval = time.Hour })
		c := h.start(3, withPeers(1), func(o *cluster.Options) { o.Gossip.ReconnectInterval = time.Hour })
		<-b.Ready()
		<-c.Ready()
		h.waitFor(5*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 })
		b.putSilence("kept")
		h.assertSameState(a, b, c)
		a.stop()
		h.damageLog(1, truncateFile)
		a = h.start(1)
		<-a.Ready()
		if !a.hasSilence("kept") {
			h.Error("the restarted node lacks a write")
		}
		h.waitFor(10*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 && b.Peers.Quorum().Voters == 3 })
		stopAll(a, b, c)
	})
}

// The node has no --cluster.peer, no state and no log, but its identity records that it had added
// other nodes.
func TestFirstNodeThatLostEverythingDoesNotBootstrapAgain(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		b, c := h.start(2, withPeers(1)), h.start(3, withPeers(1))
		<-b.Ready()
		<-c.Ready()
		h.waitFor(5*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 && b.Peers.Quorum().Voters == 3 })
		b.putSilence("kept")
		oldID, id := a.ID(), a.Status().Cluster.ID
		a.stop()
		h.damageLog(1, truncateFile)
		if err := os.Remove(filepath.Join(h.dir(1), "state.db")); err != nil {
			h.Fatal(err)
		}
		a = h.start(1)
		<-a.Ready()
		if a.ID() == oldID || a.Status().Cluster.ID != id || !a.hasSilence("kept") {
			h.Errorf("restarted as node %s (was %s) of cluster %s, has the silence: %v; want a new ID, the same cluster and the silence", a.ID(), oldID, a.Status().Cluster.ID, a.hasSilence("kept"))
		}
		h.waitFor(10*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 && b.Peers.Quorum().Voters == 3 })
		h.assertSameState(a, b, c)
		stopAll(a, b, c)
	})
}

// A machine that lost its disk returns as a new node at the old address. Raft requests a vote from
// whichever node listens there, and a node with an empty log would vote for any candidate. With
// that vote, a node that missed the newest entries could become the leader, and those entries would
// be lost (I14).
func TestNewNodeDoesNotInheritTheOldNodesVote(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		stale, damaged := except(nodes, leader)[0], except(nodes, leader)[1]
		stale.kill()
		damaged.putSilence("kept")
		damaged.kill()
		leader.kill()
		h.net.Heal()
		if err := os.RemoveAll(h.dir(damaged.num)); err != nil {
			h.Fatal(err)
		}
		restarted, staleRestarted := h.start(damaged.num, withPeers(1, 2, 3)), h.start(stale.num, withPeers(1, 2, 3))
		time.Sleep(30 * time.Second)
		if n := leaderOf(restarted, staleRestarted); n != nil {
			h.Fatalf("node %s leads without the newest entries", n.ID())
		}
		oldLeader := h.start(leader.num, withPeers(1, 2, 3))
		h.waitFor(30*time.Second, "the silence is on all nodes", func() bool {
			return restarted.hasSilence("kept") && staleRestarted.hasSilence("kept") && oldLeader.hasSilence("kept")
		})
		h.waitFor(30*time.Second, "the new node votes in place of the old", func() bool {
			return isVoter(oldLeader, restarted.ID()) && !isVoter(oldLeader, damaged.ID())
		})
		stopAll(restarted, staleRestarted, oldLeader)
	})
}
