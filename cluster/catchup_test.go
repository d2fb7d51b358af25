package cluster_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/fsm"
	"tocsin/store"
)

func (r *rig) noError(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) raftFiles(i int) consensus.Files {
	return consensus.FilesIn(filepath.Join(r.dir(i), datadir.Raft), slog.New(slog.DiscardHandler))
}

// compact replaces the start of a stopped node's log by a snapshot. Raft would need tens of
// thousands of entries for that.
func (r *rig) compact(i int, at *fsm.View, state []byte) {
	files := r.raftFiles(i)
	contents, err := files.Read()
	r.noError(err)
	var voters raft.Configuration
	for _, s := range contents.Servers {
		voters.Servers = append(voters.Servers, raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)})
	}
	snapshots, err := files.Snapshots()
	r.noError(err)
	_, codec := raft.NewInmemTransport("")
	sink, err := snapshots.Create(1, at.Index(), at.Term(), voters, 1, codec)
	r.noError(err)
	_, err = sink.Write(state)
	r.noError(errors.Join(err, sink.Close()))
	log, err := store.OpenRaftLog(files.Log(), store.Options{NoSync: true})
	r.noError(err)
	r.noError(errors.Join(log.DropBefore(at.Index()+1), log.Close()))
}

// behindASnapshot returns a stopped node, and the two others, whose logs begin after its own ends.
func (r *rig) behindASnapshot() (behind *node, rest []*node) {
	nodes := r.trio()
	behind, rest = nodes[2], nodes[:2]
	behind.stop()
	rest[0].put("in the snapshot")
	r.sameState(rest...)
	at, state := rest[0].machine.View(), rest[0].snapshot()
	rest[0].put("after the snapshot")
	r.sameState(rest...)
	stopAll(rest...)
	for i, n := range rest {
		r.compact(n.i, at, state)
		r.net.Delay(ip(n.i), ip(behind.i), 20*time.Millisecond) // an endless exchange must not stop the clock
		rest[i] = r.start(n.i, peers(1, 2, 3))
	}
	rest[0].put("after the restart")
	return behind, rest
}

// The follower needs no leader to get its state back, even if its state file is from before the gap.
func TestFollowerWithAGapInItsLogRestartsUnderItsID(t *testing.T) {
	t.Parallel()
	bubble(t, func(r *rig) {
		old, rest := r.behindASnapshot()
		before, err := r.raftFiles(old.i).Read()
		r.noError(err)
		oldState, err := os.ReadFile(old.state.Path())
		r.noError(err)
		n := r.start(old.i, peers(1, 2, 3))
		r.sameState(n, rest[0], rest[1])
		n.stop()
		if c, err := r.raftFiles(n.i).Read(); err != nil || c.First <= before.Last+1 || c.First != c.Snapshot.Index+1 {
			r.Errorf("the log ended at %d, and is now %+v, %v", before.Last, c, err)
		}
		r.noError(os.WriteFile(old.state.Path(), oldState, 0o600))
		n, err = r.open(old.i, peers(1, 2, 3))
		r.noError(err)
		if n.ID() != old.ID() || !n.has("in the snapshot") || !n.has("after the restart") {
			r.Errorf("node %s starts as %s at index %d", old.ID(), n.ID(), n.machine.View().Index())
		}
		n.run()
		rest[1].stop()
		n.put("with its vote")
		r.sameState(n, rest[0])
		stopAll(n, rest[0])
	})
}

// onWrite is a disk that calls a function before each write.
type onWrite func()

func (f onWrite) BeforeWrite() error { f(); return nil }

func (onWrite) BeforeApply() error { return nil }

// The follower stores the first entries after a snapshot, and the leader gets no response.
func TestFollowerThatCrashesRightAfterASnapshotCatchesUp(t *testing.T) {
	t.Parallel()
	bubble(t, func(r *rig) {
		old, rest := r.behindASnapshot()
		var crashed atomic.Bool
		n := r.start(old.i, peers(1, 2, 3), func(o *cluster.Options) {
			o.Disk = onWrite(func() {
				if _, restored := o.Machine.View().Silence("in the snapshot"); restored && !crashed.Swap(true) {
					r.net.Kill(ip(old.i))
				}
			})
		})
		r.until(10*time.Second, "the crash", crashed.Load)
		_ = n.Close()
		<-n.done
		n.closeFiles()
		n = r.start(old.i, peers(1, 2, 3))
		defer stopAll(n, rest[0], rest[1])
		rest[0].put("after the crash")
		r.sameState(n, rest[0], rest[1])
	})
}

// Raft by itself would go on leading, and never send the follower anything.
func TestLeaderThatCannotReadItsLogLosesItsPlace(t *testing.T) {
	t.Parallel()
	bubble(t, func(r *rig) {
		old, rest := r.behindASnapshot()
		leader := leaderOf(rest...)
		log, err := os.OpenFile(r.raftFiles(leader.i).Log(), os.O_WRONLY, 0)
		r.noError(err)
		r.sameState(rest...)
		const inFirstEntry = 48
		_, err = log.WriteAt([]byte("damage"), inFirstEntry)
		r.noError(errors.Join(err, log.Close()))
		n := r.start(old.i, peers(1, 2, 3))
		defer stopAll(n, rest[0], rest[1])
		r.until(20*time.Second, "the follower catches up (I15)", func() bool { return n.has("after the restart") })
		if leader.Status().Node.Storage == "" {
			r.Error("the node does not report its disk")
		}
	})
}
