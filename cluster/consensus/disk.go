package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/cluster/clock"
	"tocsin/store"
)

// guard stands between Raft and its file: every write is timed, and the first
// that fails takes the node out of Raft (I15). Raft by itself would go on as a
// follower that acknowledges nothing, or panic where it keeps its term.
type guard struct {
	file   *store.RaftLog
	dog    *watchdog
	faults DiskFaults
	fail   func(error) // returns after the node can no longer be heard
}

var (
	_ raft.LogStore    = (*guard)(nil)
	_ raft.StableStore = (*guard)(nil)
)

func (g *guard) write(what string, f func() error) error {
	done := g.dog.watch(what)
	defer done()
	var err error
	if g.faults != nil {
		err = g.faults.BeforeWrite()
	}
	if err == nil {
		err = f()
	}
	if err != nil {
		err = fmt.Errorf("%w: %s: %w", ErrStorage, what, err)
		g.fail(err)
	}
	return err
}

// FirstIndex is the index of the oldest entry, 0 if there is none.
func (g *guard) FirstIndex() (uint64, error) {
	first, _ := g.file.Bounds()
	return first, nil
}

// LastIndex is the index of the newest entry, 0 if there is none.
func (g *guard) LastIndex() (uint64, error) {
	_, last := g.file.Bounds()
	return last, nil
}

// GetLog reads an entry. A failure takes the node out of Raft: as a leader it would never get a
// follower past that entry.
func (g *guard) GetLog(index uint64, log *raft.Log) (err error) {
	if *log, err = readEntry(g.file, index); errors.Is(err, store.ErrNoEntry) {
		return raft.ErrLogNotFound
	}
	if err != nil {
		g.fail(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	return err
}

// StoreLog appends an entry.
func (g *guard) StoreLog(log *raft.Log) error { return g.StoreLogs([]*raft.Log{log}) }

// StoreLogs appends entries.
func (g *guard) StoreLogs(logs []*raft.Log) error {
	records := make([]store.Record, len(logs))
	for i, l := range logs {
		records[i] = recordOf(l)
	}
	return g.write("append to the raft log", func() error { return g.file.Append(records...) })
}

// DeleteRange drops the newest entries after a conflict, or the oldest after a snapshot. The
// latter only frees space, so it may take long or fail: Raft tries again at the next snapshot.
func (g *guard) DeleteRange(from, to uint64) error {
	if _, last := g.file.Bounds(); to < last {
		return g.file.DropBefore(to + 1)
	}
	return g.write("truncate the raft log", func() error { return g.file.DropFrom(from) })
}

// Set keeps a value: the node's ID, its term or its vote.
func (g *guard) Set(key, val []byte) error {
	return g.write("keep the raft term and vote", func() error { return g.file.SetValue(string(key), val) })
}

// Get reads a value, nil if there is none.
func (g *guard) Get(key []byte) ([]byte, error) {
	values, err := g.file.Values()
	return values[string(key)], err
}

// SetUint64 keeps a number. Raft panics if it cannot keep its term, so that error is hidden from
// it. This is safe: fail has cut the instance off, so no node hears what it does with the term.
func (g *guard) SetUint64(key []byte, val uint64) error {
	if err := g.Set(key, binary.AppendUvarint(nil, val)); string(key) != keyTerm {
		return err
	}
	return nil
}

// GetUint64 reads a number, 0 if there is none.
func (g *guard) GetUint64(key []byte) (uint64, error) {
	b, err := g.Get(key)
	n, _ := binary.Uvarint(b)
	return n, err
}

// stateSyncDelay is how long applied entries wait for others, to share a sync of the state file.
// The log has them meanwhile.
const stateSyncDelay = time.Second

// syncState syncs the state file after entries were applied, until ctx ends.
func (e *engine) syncState(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.state.applied:
		}
		if clock.Sleep(ctx, stateSyncDelay) && e.syncStateOnce() == nil {
			e.state.machine.Shrink()
		}
	}
}

func (e *engine) syncStateOnce() error {
	return e.disk.write("sync the state file", e.state.machine.Sync)
}

// watchdog reports writes that take too long. A leader with a hung disk would otherwise stay
// leader: its heartbeats come from other goroutines, so no follower starts an election (I15).
type watchdog struct {
	limit   time.Duration
	onStall func(error) // called at most once, on the goroutine of a timer

	mu      sync.Mutex // guards the rest
	stalled bool
}

// watch starts to time a call. The caller calls done when it has returned.
func (w *watchdog) watch(what string) (done func()) {
	t := time.AfterFunc(w.limit, func() {
		w.mu.Lock()
		first := !w.stalled
		w.stalled = true
		w.mu.Unlock()
		if first {
			w.onStall(fmt.Errorf("%w: %s has not returned for %v", ErrStorage, what, w.limit))
		}
	})
	return func() { t.Stop() }
}

// storage is what is wrong with this node's disk, as far as Raft is concerned.
type storage struct {
	mu    sync.Mutex // guards the rest
	err   error
	since time.Time
	// until is the index that must be applied before the disk counts as
	// healthy, after applying has failed.
	until uint64
}

func (s *storage) get() (since time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.since, s.err
}

// fail records a failure and reports whether it is a new one.
func (s *storage) fail(err error, until uint64, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until = max(s.until, until)
	fresh := s.err == nil
	if fresh {
		s.since = now
	}
	s.err = err
	return fresh
}

func (s *storage) pending() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.until
}

// heal reports whether there was a failure.
func (s *storage) heal() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.err != nil
	s.err, s.since, s.until = nil, time.Time{}, 0
	return was
}

func (r *Raft) storageFailed(err error, until uint64) {
	if r.storage.fail(err, until, r.opts.Now()) {
		r.log.Error("the disk failed: this node takes no part in Raft until it is usable again, and pages without a quorum meanwhile",
			"err", err, "retry_in", r.opts.Timing.Reopen)
	} else {
		r.log.Warn("the disk is still not usable", "err", err)
	}
	r.opts.Changed()
}

// awaitHealthy waits until what failed before works, and takes the failure back.
func (r *Raft) awaitHealthy(ctx context.Context) {
	if until := r.storage.pending(); until > 0 && r.opts.Machine.WaitApplied(ctx, until) != nil {
		return
	}
	if ctx.Err() == nil && r.storage.heal() {
		r.log.Info("the disk is usable again")
		r.opts.Changed()
	}
}
