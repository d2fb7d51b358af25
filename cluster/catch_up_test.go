package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func (h *harness) raftFiles(i int) consensus.Files {
	return consensus.NewFiles(filepath.Join(h.dir(i), datadir.RaftDir), slog.New(slog.DiscardHandler))
}

// compactAlways makes a node take a snapshot every second and keep only a few log entries.
func compactAlways(o *cluster.Options) { o.LogLimit = 1 }

// copyRaftDir copies the Raft directory of a running node, whose log bbolt has locked.
func (h *harness) copyRaftDir(i int) consensus.Files {
	dir, err := os.MkdirTemp(h.root, "copy")
	h.noError(err)
	h.noError(os.CopyFS(dir, os.DirFS(h.raftFiles(i).Dir)))
	return consensus.NewFiles(dir, slog.New(slog.DiscardHandler))
}

// raftContents reads the Raft directory of a running node.
func (h *harness) raftContents(n *node) consensus.Contents {
	synctest.Wait()
	c, err := h.copyRaftDir(n.num).Read()
	h.noError(err)
	return c
}

// compactLogs writes until nodes with compactAlways have replaced all their current entries with a
// snapshot.
func (h *harness) compactLogs(nodes ...*node) {
	h.Helper()
	// Let a pending snapshot pass. A follower could otherwise take it between storing the last entries
	// and learning of their commit, and would take no further one.
	time.Sleep(2 * time.Second)
	for i := range 12 {
		nodes[0].putSilence(fmt.Sprint("filler ", i, " at ", time.Now().UnixNano()))
	}
	h.assertSameState(nodes...)
	for _, n := range nodes {
		h.waitFor(5*time.Second, "the log is compacted", func() bool {
			time.Sleep(200 * time.Millisecond)
			return h.raftContents(n).Snapshot.Index >= n.machine.View().Index()
		})
	}
}

// overwriteInLog replaces a string in the log file of a running node, including its free pages.
func (h *harness) overwriteInLog(n *node, lagging, text string) {
	synctest.Wait()
	log, err := os.OpenFile(h.raftFiles(n.num).LogPath(), os.O_WRONLY, 0)
	h.noError(err)
	content, err := os.ReadFile(log.Name())
	h.noError(err)
	_, err = log.WriteAt(bytes.ReplaceAll(content, []byte(lagging), []byte(text)), 0)
	h.noError(errors.Join(err, log.Close()))
}

// stopBehindSnapshot starts three nodes, and stops one of them. The two running nodes then compact
// their logs, so that the stopped node can catch up only from a snapshot.
func (h *harness) stopBehindSnapshot() (behind *node, rest []*node) {
	nodes := h.startThreeNodes(compactAlways)
	behind, rest = nodes[2], nodes[:2]
	behind.stop()
	rest[0].putSilence("in the snapshot")
	h.compactLogs(rest...)
	stopAll(rest...)
	for i, n := range rest {
		h.net.Delay(ip(n.num), ip(behind.num), 20*time.Millisecond) // without a delay, an endless exchange of messages would keep the fake clock from advancing
		rest[i] = h.start(n.num, withPeers(1, 2, 3))
	}
	rest[0].putSilence("after the restart")
	return behind, rest
}

// Installing a snapshot leaves a gap in the follower's log. After a restart, the follower must
// rebuild its state without a leader, even if its state file is from before the gap.
func TestFollowerWithAGapInItsLogRestartsUnderItsID(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		lagging, rest := h.stopBehindSnapshot()
		before, err := h.raftFiles(lagging.num).Read()
		h.noError(err)
		oldState, err := os.ReadFile(lagging.state.Path())
		h.noError(err)
		n := h.start(lagging.num, withPeers(1, 2, 3))
		h.assertSameState(n, rest[0], rest[1])
		n.stop()
		if c, err := h.raftFiles(n.num).Read(); err != nil || c.First <= before.Last+1 || c.First != c.Snapshot.Index {
			h.Errorf("the log ended at %d and is now %+v, %v; want it to begin at the snapshot, after a gap", before.Last, c, err)
		}
		h.noError(os.WriteFile(lagging.state.Path(), oldState, 0o600))
		n, err = h.open(lagging.num, withPeers(1, 2, 3))
		h.noError(err)
		if n.ID() != lagging.ID() || !n.hasSilence("in the snapshot") || !n.hasSilence("after the restart") {
			h.Errorf("node %s restarted as %s at index %d, want the same ID and both silences", lagging.ID(), n.ID(), n.machine.View().Index())
		}
		n.run()
		rest[1].stop()
		n.putSilence("with its vote")
		h.assertSameState(n, rest[0])
		stopAll(n, rest[0])
	})
}

// onWrite is a consensus.DiskFaults that runs the function before each write.
type onWrite func()

func (f onWrite) BeforeWrite() error { f(); return nil }

func (onWrite) BeforeApply() error { return nil }

// The follower crashes just as it stores the first entries after a snapshot, so the leader gets no
// response.
func TestFollowerThatCrashesRightAfterASnapshotCatchesUp(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		lagging, rest := h.stopBehindSnapshot()
		var crashed atomic.Bool
		n := h.start(lagging.num, withPeers(1, 2, 3), func(o *cluster.Options) {
			o.Disk = onWrite(func() {
				if _, restored := o.Machine.View().Silence("in the snapshot"); !restored || crashed.Load() {
					return
				}
				if c, _ := h.copyRaftDir(lagging.num).Read(); c.Last == c.Snapshot.Index && !crashed.Swap(true) {
					h.net.Kill(ip(lagging.num))
				}
			})
		})
		h.waitFor(10*time.Second, "the crash", crashed.Load)
		_ = n.Close()
		<-n.done
		n.closeFiles()
		n = h.start(lagging.num, withPeers(1, 2, 3))
		defer stopAll(n, rest[0], rest[1])
		rest[0].putSilence("after the crash")
		h.assertSameState(n, rest[0], rest[1])
	})
}

// A leader that cannot read its log must step down. By itself, hashicorp/raft would keep leading
// and never send the follower anything.
func TestLeaderThatCannotReadItsLogStepsDown(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		lagging, rest := h.stopBehindSnapshot()
		leader := leaderOf(rest...)
		for i := range 130 { // more entries than Raft's log cache holds
			leader.putSilence(fmt.Sprint(i))
		}
		h.assertSameState(rest...)
		h.overwriteInLog(leader, "after the restart", "damage to entries")
		n := h.start(lagging.num, withPeers(1, 2, 3))
		defer stopAll(n, rest[0], rest[1])
		h.waitFor(20*time.Second, "the follower catches up (I15)", func() bool { return n.hasSilence("after the restart") })
		if leader.Status().Node.Storage == "" {
			h.Error("the node does not report its disk failure")
		}
	})
}

// The follower has uncommitted entries from an old leader. They end before, at or after the index
// of the new leader's snapshot.
func TestFollowerWithAStaleTailCatchesUp(t *testing.T) {
	t.Parallel()
	for _, offset := range []int{-1, 0, 5} {
		for _, crash := range []bool{false, true} {
			t.Run(fmt.Sprint(offset, " crash ", crash), func(t *testing.T) {
				t.Parallel()
				inBubble(t, func(h *harness) { h.testStaleTail(offset, crash) })
			})
		}
	}
}

// testStaleTail runs one case, in which the stale entries end at the snapshot's index plus offset.
// If crash is set, the follower dies between storing the snapshot and truncating its log.
func (h *harness) testStaleTail(offset int, crash bool) {
	lagging, rest := h.stopBehindSnapshot()
	files, leaderFiles := h.raftFiles(lagging.num), h.raftFiles(leaderOf(rest...).num)
	leaderLog := h.raftContents(leaderOf(rest...))
	followerLog, err := files.Read()
	h.noError(err)
	log, err := files.OpenLog()
	h.noError(err)
	for i := max(followerLog.Last, followerLog.Snapshot.Index) + 1; int(i) <= int(leaderLog.Snapshot.Index)+offset; i++ {
		h.noError(log.StoreLog(&raft.Log{Index: i, Term: 1, Type: raft.LogNoop})) // term 1 had no leader
	}
	h.noError(log.Close())
	if crash {
		h.noError(os.CopyFS(filepath.Join(files.Dir, "snapshots"), os.DirFS(filepath.Join(leaderFiles.Dir, "snapshots"))))
	}
	n := h.start(lagging.num, withPeers(1, 2, 3))
	defer stopAll(n, rest[0], rest[1])
	h.assertSameState(n, rest[0], rest[1])
	if first := h.raftContents(n).First; first != leaderLog.Snapshot.Index {
		h.Errorf("the log begins at %d, want the snapshot's index %d", first, leaderLog.Snapshot.Index)
	}
}

// The snapshot's size has no fixed limit: it grows and shrinks with the state.
func TestSnapshotFollowsTheSizeOfTheState(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		const limit, silenceBytes = 8 << 20, 512 << 10
		tempSnapshot := filepath.Join(h.raftFiles(1).Dir, "snapshots", "left by a crash.tmp")
		h.noError(os.MkdirAll(tempSnapshot, 0o700))
		n := h.start(1, func(o *cluster.Options) { o.Retention = time.Second })
		defer n.stop()
		<-n.Ready()
		for i := range 3 * limit / 2 / silenceBytes {
			put := silenceCommand(fmt.Sprint(i)).(command.PutSilence)
			put.Silence.Comment, put.Silence.EndsAt = strings.Repeat("x", silenceBytes), model.Millis(time.Now().Add(10*time.Second).UnixMilli())
			_, err := n.Raft.Propose(h.Context(), put, put)
			h.noError(err)
		}
		size := func(pattern string) (sum int64) {
			synctest.Wait()
			names, _ := filepath.Glob(filepath.Join(h.raftFiles(1).Dir, pattern))
			for _, name := range names {
				info, err := os.Stat(name)
				h.noError(err)
				sum += info.Size()
			}
			return sum
		}
		h.waitFor(3*time.Second, "a large snapshot", func() bool { return size("snapshots/*/*") > limit })
		time.Sleep(3 * time.Minute) // the silences expire and are deleted
		if snapshots := size("snapshots/*/*"); snapshots > silenceBytes {
			h.Errorf("the snapshots have %d bytes, want at most %d", snapshots, silenceBytes)
		}
		if _, err := os.Stat(tempSnapshot); err == nil {
			h.Error("the temporary snapshot still exists")
		}
	})
}

// The leader has missed a response, and sends a snapshot from the middle of the follower's log. The
// follower must keep its later membership change. By itself, hashicorp/raft would revert to the
// snapshot's members.
func TestSnapshotDoesNotUndoALaterChangeOfMembers(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		const limit = 64 << 10
		nodes := h.startThreeNodes(func(o *cluster.Options) { o.LogLimit = limit })
		leader := leaderOf(nodes...)
		lagging, other := except(nodes, leader)[0], except(nodes, leader)[1]
		lagging.stop()
		time.Sleep(time.Second) // so that the leader is retrying a request that has no entries
		for i := range 12 {
			leader.putSilence(fmt.Sprint(i))
		}
		large := silenceCommand("large").(command.PutSilence)
		large.Silence.Comment = strings.Repeat("x", limit)
		_, err := leader.Raft.Propose(h.Context(), large)
		h.noError(err)
		h.copyEntries(leader, lagging)
		h.waitFor(5*time.Second, "the log is compacted", func() bool { time.Sleep(200 * time.Millisecond); return h.raftContents(leader).First > 1 })
		h.noError(leader.Raft.Term().Add(h.Context(), consensus.Server{ID: "added", Address: ip(4) + ":9094"}))
		h.copyEntries(leader, lagging)
		n := h.start(lagging.num, withPeers(1, 2, 3))
		defer stopAll(n, leader, other)
		h.assertSameState(n, leader)
		time.Sleep(10 * time.Second)
		if cfg, _ := n.Raft.Configuration(); !cfg.Has("added") {
			h.Errorf("the follower's members are %v, want them to include the added node", cfg.Servers)
		}
	})
}

// copyEntries appends to the log of the stopped node dst the entries that it lacks from the log of
// src.
func (h *harness) copyEntries(src, dst *node) {
	synctest.Wait()
	srcLog, err := h.copyRaftDir(src.num).OpenLog()
	h.noError(err)
	dstLog, err := h.raftFiles(dst.num).OpenLog()
	h.noError(err)
	last, _ := srcLog.LastIndex()
	for i, _ := dstLog.LastIndex(); i < last; i++ {
		var entry raft.Log
		h.noError(errors.Join(srcLog.GetLog(i+1, &entry), dstLog.StoreLog(&entry)))
	}
	h.noError(errors.Join(srcLog.Close(), dstLog.Close()))
}

// The quorum is lost while a follower's log has an old leader's entries after a newer leader's
// snapshot. A recovery from that follower must not apply those entries.
func TestRecoveryLeavesOutAStaleTail(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(compactAlways)
		h.compactLogs(nodes...)
		n := except(nodes, leaderOf(nodes...))[0]
		n.stop()
		stopAll(except(nodes, n)...)
		c, err := h.raftFiles(n.num).Read()
		h.noError(err)
		data, err := command.Encode(command.Envelope{Commands: []command.Command{silenceCommand("stale")}})
		h.noError(err)
		log, err := h.raftFiles(n.num).OpenLog()
		h.noError(err)
		h.noError(errors.Join(log.StoreLog(&raft.Log{Index: c.Snapshot.Index + 1, Term: 1, Data: data}), log.Close()))
		h.recover(n.num)
		n = h.start(n.num)
		defer n.stop()
		<-n.Ready()
		if n.hasSilence("stale") {
			h.Error("the recovery applied the stale entry")
		}
	})
}

// bbolt never shrinks its file but reuses free pages, so the log stops growing.
func TestRaftLogStopsGrowing(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		n := h.start(1)
		defer n.stop()
		<-n.Ready()
		const silenceBytes, entries = 8 << 10, 6000 // 47 MiB
		put := silenceCommand("one").(command.PutSilence)
		for i := range entries {
			put.Silence.Comment = fmt.Sprint(i, strings.Repeat("x", silenceBytes))
			results, err := n.Raft.Propose(h.Context(), put)
			h.noError(err)
			put.BaseRev = results[0].Rev
			time.Sleep(10 * time.Millisecond)
		}
		if info, err := os.Stat(h.raftFiles(1).LogPath()); err != nil || info.Size() > 40<<20 {
			h.Errorf("the log has %d bytes (error %v), want at most 40 MiB", info.Size(), err)
		}
	})
}
