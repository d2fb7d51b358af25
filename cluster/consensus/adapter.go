package consensus

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"tocsin/fsm"
	"tocsin/fsm/command"
)

// adapter shows Raft the state machine. After its first failure it does nothing
// any more and answers every entry with that error: such an entry is committed
// but not applied here, so its outcome is unknown until the next instance of
// Raft has applied it.
type adapter struct {
	machine *fsm.Machine
	disk    *guard
	// applied gets a value after each batch.
	applied chan struct{}
	// committed is called before each batch, so that followers apply it while the leader does.
	committed func()

	mu     ChanMutex // serialises changes of machine, guards the rest
	failed error

	// stuck is the last index of the batch that failed or has not come back: it
	// is read while a disk that hangs holds mu.
	stuck atomic.Uint64
}

var _ raft.BatchingFSM = (*adapter)(nil)

// Apply is a batch of one.
func (a *adapter) Apply(log *raft.Log) any { return a.ApplyBatch([]*raft.Log{log})[0] }

// ApplyBatch has the machine apply logs. The answer to each is its results, or
// an error.
func (a *adapter) ApplyBatch(logs []*raft.Log) []any {
	a.committed()
	batch := make([]fsm.LogEntry, len(logs))
	for i, l := range logs {
		batch[i] = forMachine(l)
	}
	results, err := a.apply(batch)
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

// forMachine leaves out the data of Raft's own entries.
func forMachine(l *raft.Log) fsm.LogEntry {
	e := fsm.LogEntry{Index: l.Index, Term: l.Term}
	if l.Type == raft.LogCommand {
		e.Data = l.Data
	}
	return e
}

func (a *adapter) apply(batch []fsm.LogEntry) ([][]command.Result, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failed != nil {
		return nil, a.failed
	}
	done := a.disk.dog.watch("apply to the state file")
	defer done()
	last := batch[len(batch)-1].Index
	a.stuck.Store(last)
	// First, so that a process that is killed replays all that anybody has seen: see Contents.Committed.
	err := a.disk.file.SetCommitted(last)
	var results [][]command.Result
	if err == nil && a.disk.faults != nil {
		err = a.disk.faults.BeforeApply()
	}
	if err == nil {
		results, err = a.machine.ApplyBatch(batch)
	}
	if err != nil {
		a.failed = fmt.Errorf("%w: apply entries %d to %d: %w", ErrStorage, batch[0].Index, last, err)
		a.disk.fail(a.failed)
		return nil, a.failed
	}
	a.stuck.Store(0)
	select {
	case a.applied <- struct{}{}:
	default:
	}
	return results, nil
}

// witness moves the machine's index to that of a snapshot, which counts entries
// that never reach the machine. Otherwise every start after a snapshot would
// look as if the state file were behind it.
func (a *adapter) witness(index, term uint64) {
	_, _ = a.apply([]fsm.LogEntry{{Index: index, Term: term}})
}

// end waits for the batch under way, as the end of Raft does. What is committed and
// queued behind it is answered then, not applied: Raft would forget it. To whoever
// waits for it the outcome is unknown; the next instance applies it.
func (a *adapter) end() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failed == nil {
		a.failed = raft.ErrRaftShutdown
	}
}

// stuckAt is the index that has to be applied before the disk counts as healthy
// again, 0 if nothing hangs or failed.
func (a *adapter) stuckAt() uint64 { return a.stuck.Load() }

// Snapshot holds the state; Raft calls it between two batches.
func (a *adapter) Snapshot() (raft.FSMSnapshot, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failed != nil {
		return nil, a.failed
	}
	s, err := a.machine.Snapshot()
	if err != nil {
		return nil, fmt.Errorf("hold the state: %w", err)
	}
	return heldState{s, a}, nil
}

// Restore replaces the state by a snapshot of a leader, or of this node's own.
func (a *adapter) Restore(r io.ReadCloser) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failed != nil {
		return a.failed
	}
	if err := a.machine.Restore(r); err != nil {
		return fmt.Errorf("restore the state: %w", err)
	}
	return nil
}

// heldState is a snapshot on its way into a file.
type heldState struct {
	s *fsm.Snapshot
	a *adapter
}

// Persist writes it out.
func (h heldState) Persist(sink raft.SnapshotSink) error {
	if _, err := h.s.WriteTo(sink); err != nil {
		_ = sink.Cancel()
		return fmt.Errorf("write snapshot: %w", err)
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("complete snapshot: %w", err)
	}
	if at, ok := sink.(*indexedSink); ok {
		h.a.witness(at.index, at.term)
	}
	return nil
}

// Release lets it go.
func (h heldState) Release() { h.s.Release() }

// ChanMutex is a mutex made of a channel, for locks that are held while waiting for the
// cluster. Where time is simulated (testing/synctest), a goroutine that waits for a
// sync.Mutex would stop the clock.
type ChanMutex chan struct{}

// NewChanMutex makes one that is not locked.
func NewChanMutex() ChanMutex { return make(ChanMutex, 1) }

// Lock locks it.
func (t ChanMutex) Lock() { t <- struct{}{} }

// Unlock unlocks it.
func (t ChanMutex) Unlock() { <-t }

// snapshots is the folder of snapshots. What it creates knows its index, which
// Raft does not tell the state machine.
type snapshots struct {
	raft.SnapshotStore
	// unreadable gets a value when one cannot be read.
	unreadable chan struct{}
}

// Open opens a snapshot.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		select {
		case s.unreadable <- struct{}{}:
		default:
		}
	}
	return meta, r, err
}

// Create begins a snapshot, of this node's own state or of a leader's.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return &indexedSink{SnapshotSink: sink, index: index, term: term}, nil
}

type indexedSink struct {
	raft.SnapshotSink
	index, term uint64
}

// replaceSnapshots writes another snapshot when the newest cannot be read: Raft would
// go on trying to send that one to the nodes that have to catch up.
func (t *Term) replaceSnapshots() {
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-t.e.unreadable:
		}
		if err := t.e.await(t.ctx, func() raft.Future { return t.e.raft.Snapshot() }); err != nil {
			t.r.log.Warn("a snapshot is damaged, and the state could not be written into another one yet", "err", err)
			continue
		}
		t.r.log.Error("a snapshot was damaged; the state was written into another one")
	}
}
