package consensus

import (
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"tocsin/fsm"
	"tocsin/fsm/command"
)

// fsmAdapter adapts fsm.Machine to raft.BatchingFSM. After its first failure it applies nothing,
// and returns that error for every entry. Such entries are committed but not applied locally, so
// their outcome is unknown until the next engine applies them.
type fsmAdapter struct {
	machine *fsm.Machine
	disk    *guardedLog
	marker  *os.File // see Files.appliedFile
	files   *snapshotStore
	// afterRestore is called once the state includes a snapshot.
	afterRestore func(raft.SnapshotMeta) error
	// applied is signaled after each batch.
	applied chan struct{}

	mu     ChanMutex // serializes changes to the state machine and guards the fields below
	failed error
	// lastIndex is the last index that Raft has passed in. After a restart, the state machine may
	// be ahead of it.
	lastIndex uint64

	// stuck is the last index of a batch that has failed or is still being applied. It is atomic
	// because it is read while a hung write holds mu.
	stuck atomic.Uint64
}

var _ raft.BatchingFSM = (*fsmAdapter)(nil)

// Apply implements raft.FSM.
func (a *fsmAdapter) Apply(log *raft.Log) any { return a.ApplyBatch([]*raft.Log{log})[0] }

// ApplyBatch implements raft.BatchingFSM. Each response is a []command.Result or an error.
func (a *fsmAdapter) ApplyBatch(logs []*raft.Log) []any {
	batch := make([]fsm.LogEntry, len(logs))
	for i, l := range logs {
		batch[i] = toLogEntry(l)
	}
	results, err := a.apply(batch, encodeMarker(logs[len(logs)-1]))
	out := make([]any, len(logs))
	for i := range logs {
		switch {
		case err != nil:
			out[i] = err
		default:
			out[i] = results[i]
		}
	}
	return out
}

// toLogEntry converts l for the state machine, omitting the data of Raft's internal entries.
func toLogEntry(l *raft.Log) fsm.LogEntry {
	e := fsm.LogEntry{Index: l.Index, Term: l.Term}
	if l.Type == raft.LogCommand {
		e.Data = l.Data
	}
	return e
}

func (a *fsmAdapter) apply(batch []fsm.LogEntry, marker []byte) ([][]command.Result, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failed != nil {
		return nil, a.failed
	}
	done := a.disk.watchdog.watch("apply to the state file")
	defer done()
	last := batch[len(batch)-1].Index
	a.stuck.Store(last)
	// Write the marker first, so that after a crash the node replays every entry that readers may
	// already have seen. See Contents.Committed.
	_, err := a.marker.WriteAt(marker, 0)
	var results [][]command.Result
	if err == nil && a.disk.faults != nil {
		err = a.disk.faults.BeforeApply()
	}
	if err == nil {
		results, err = a.machine.ApplyBatch(batch)
	}
	if err != nil {
		a.failed = fmt.Errorf("apply entries %d to %d: %w", batch[0].Index, last, err)
		if !IsOutdated(err) {
			a.failed = fmt.Errorf("%w: %w", ErrStorage, a.failed)
		}
		a.disk.fail(a.failed)
		return nil, a.failed
	}
	a.stuck.Store(0)
	a.lastIndex = last
	wake(a.applied)
	return results, nil
}

// stop waits for the current batch and makes later batches fail, so that their futures resolve
// instead of being abandoned at shutdown. The proposers of those batches see an unknown outcome,
// and the next engine applies the entries.
func (a *fsmAdapter) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failed == nil {
		a.failed = raft.ErrRaftShutdown
	}
}

// stuckAt returns the index that must be applied before the disk counts as healthy again, or 0 if
// no batch is hung or has failed.
func (a *fsmAdapter) stuckAt() uint64 { return a.stuck.Load() }

// Snapshot implements raft.FSM. Raft calls it between batches.
func (a *fsmAdapter) Snapshot() (raft.FSMSnapshot, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failed != nil {
		return nil, a.failed
	}
	if a.machine.View().Index() > a.lastIndex {
		return nil, raft.ErrNothingNewToSnapshot // the snapshot would hold more than Raft's index for it says
	}
	s, err := a.machine.Snapshot()
	if err != nil {
		return nil, fmt.Errorf("snapshot the state: %w", err)
	}
	a.disk.written.Store(0)
	return fsmSnapshot{s}, nil
}

// Restore implements raft.FSM. The snapshot is either the leader's or this node's own.
func (a *fsmAdapter) Restore(r io.ReadCloser) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failed != nil {
		return a.failed
	}
	s, err := a.files.newest()
	if err == nil && a.machine.View().Index() < s.Index { // never roll the state back
		err = a.machine.Restore(r)
	}
	if err != nil {
		return fmt.Errorf("restore the state: %w", err)
	}
	a.lastIndex = s.Index
	return a.afterRestore(s)
}

// fsmSnapshot adapts fsm.Snapshot to raft.FSMSnapshot.
type fsmSnapshot struct{ snapshot *fsm.Snapshot }

// Release implements raft.FSMSnapshot.
func (s fsmSnapshot) Release() { s.snapshot.Release() }

// Persist implements raft.FSMSnapshot. Raft closes or cancels the sink.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	_, err := s.snapshot.WriteTo(sink)
	return err
}
