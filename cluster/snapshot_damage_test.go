package cluster_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// damageSnapshot overwrites a file of a node's only snapshot.
func (h *harness) damageSnapshot(n *node, file string) {
	h.Helper()
	names, _ := filepath.Glob(filepath.Join(h.raftFiles(n.num).Dir, "snapshots", "*", file))
	if len(names) != 1 {
		h.Fatalf("snapshot files = %v, want one", names)
	}
	h.noError(os.WriteFile(names[0], []byte("damage"), 0o600))
}

// loseStateAndSnapshot stops a node and leaves it only the tail of its log.
func (h *harness) loseStateAndSnapshot(n *node) {
	n.putSilence("in the snapshot")
	h.compactLogs(n)
	n.putSilence("in the log")
	n.stop()
	h.damageSnapshot(n, "state.bin")
	h.noError(os.Remove(n.state.Path()))
}

func TestNodeWithoutStateAndSnapshotJoinsAgain(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(compactAlways)
		h.loseStateAndSnapshot(nodes[2])
		nodes[2] = h.start(3, withPeers(1, 2, 3))
		defer stopAll(nodes...)
		h.waitFor(30*time.Second, "the node has the state again", func() bool { return nodes[2].hasSilence("in the snapshot") })
		h.assertSameState(nodes...)
	})
}

func TestLoneNodeWithoutStateAndSnapshotStartsOver(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		h.loseStateAndSnapshot(h.start(1, compactAlways))
		n := h.start(1)
		defer n.stop()
		n.putSilence("new")
	})
}

func TestLeaderReplacesItsDamagedSnapshot(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"state.bin", "meta.json"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(h *harness) {
				lagging, rest := h.stopBehindSnapshot()
				h.damageSnapshot(leaderOf(rest...), file)
				n := h.start(lagging.num, withPeers(1, 2, 3))
				defer stopAll(n, rest[0], rest[1])
				h.assertSameState(n, rest[0], rest[1])
			})
		})
	}
}

// The disk fails after an entry is stored and before it is committed. The node must apply the entry
// from the log cache, because hashicorp/raft panics if it cannot read an entry.
func TestFollowerThatCannotReadItsLogKeepsRunning(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		leader := leaderOf(nodes...)
		n := except(nodes, leader)[0]
		h.assertSameState(nodes...)
		h.net.Delay(ip(leader.num), ip(n.num), 50*time.Millisecond)
		h.net.Delay(ip(leader.num), ip(except(nodes, leader)[1].num), 200*time.Millisecond)
		go leader.Raft.Propose(h.Context(), silenceCommand("unreadable"))
		h.waitFor(time.Second, "the entry is stored", func() bool {
			synctest.Wait()
			content, _ := os.ReadFile(h.raftFiles(n.num).LogPath())
			return bytes.Contains(content, []byte("unreadable"))
		})
		h.overwriteInLog(n, "unreadable", "damagedata")
		h.waitFor(5*time.Second, "the node applies the entry", func() bool { return n.hasSilence("unreadable") })
		h.assertSameState(nodes...)
	})
}
