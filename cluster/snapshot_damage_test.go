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
	names, _ := filepath.Glob(filepath.Join(h.raftFiles(n.i).Dir, "snapshots", "*", file))
	if len(names) != 1 {
		h.Fatalf("snapshot files = %v, want one", names)
	}
	h.noError(os.WriteFile(names[0], []byte("damage"), 0o600))
}

// loseStateAndSnapshot stops a node and leaves it only the tail of its log.
func (h *harness) loseStateAndSnapshot(n *node) {
	n.put("in the snapshot")
	h.compactLogs(n)
	n.put("in the log")
	n.stop()
	h.damageSnapshot(n, "state.bin")
	h.noError(os.Remove(n.state.Path()))
}

func TestNodeWithoutStateAndSnapshotJoinsAgain(t *testing.T) {
	t.Parallel()
	bubble(t, func(h *harness) {
		nodes := h.trio(compactAlways)
		h.loseStateAndSnapshot(nodes[2])
		nodes[2] = h.start(3, peers(1, 2, 3))
		defer stopAll(nodes...)
		h.until(30*time.Second, "the node has the state again", func() bool { return nodes[2].has("in the snapshot") })
		h.sameState(nodes...)
	})
}

func TestLoneNodeWithoutStateAndSnapshotStartsOver(t *testing.T) {
	t.Parallel()
	bubble(t, func(h *harness) {
		h.loseStateAndSnapshot(h.start(1, compactAlways))
		n := h.start(1)
		defer n.stop()
		n.put("new")
	})
}

func TestLeaderReplacesItsDamagedSnapshot(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"state.bin", "meta.json"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			bubble(t, func(h *harness) {
				old, rest := h.behindASnapshot()
				h.damageSnapshot(leaderOf(rest...), file)
				n := h.start(old.i, peers(1, 2, 3))
				defer stopAll(n, rest[0], rest[1])
				h.sameState(n, rest[0], rest[1])
			})
		})
	}
}

// The disk fails after an entry is stored and before it is committed. The node must apply the entry
// from the log cache, because hashicorp/raft panics if it cannot read an entry.
func TestFollowerThatCannotReadItsLogKeepsRunning(t *testing.T) {
	t.Parallel()
	bubble(t, func(h *harness) {
		nodes := h.trio()
		defer stopAll(nodes...)
		leader := leaderOf(nodes...)
		n := except(nodes, leader)[0]
		h.sameState(nodes...)
		h.net.Delay(ip(leader.i), ip(n.i), 50*time.Millisecond)
		h.net.Delay(ip(leader.i), ip(except(nodes, leader)[1].i), 200*time.Millisecond)
		go leader.Raft.Propose(h.Context(), silence("unreadable"))
		h.until(time.Second, "the entry is stored", func() bool {
			synctest.Wait()
			content, _ := os.ReadFile(h.raftFiles(n.i).LogPath())
			return bytes.Contains(content, []byte("unreadable"))
		})
		h.overwrite(n, "unreadable", "damagedata")
		h.until(5*time.Second, "the node applies the entry", func() bool { return n.has("unreadable") })
		h.sameState(nodes...)
	})
}
