package consensus

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/cluster/clock"
	"tocsin/store"
)

// guard stands between Raft and its file: every write is timed, and the first
// that fails takes the node out of Raft (I15). Raft by itself would go on as a
// follower that acknowledges nothing, or panic where it keeps its term.
//
// It has no cache of entries: the kernel has the newest pages of the file.
type guard struct {
	file   *store.RaftLog
	dog    *watchdog
	faults DiskFaults
	fail   func(error) // returns after the node can no longer be heard
	// started: only Raft's own goroutines call GetLog from now on.
	started atomic.Bool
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
// follower past that entry. It also ends Raft's calling goroutine, which would panic if the entry
// is to be applied. The process has to go on paging, and this instance is replaced anyway.
func (g *guard) GetLog(index uint64, log *raft.Log) (err error) {
	if *log, err = readEntry(g.file, index); errors.Is(err, store.ErrNoEntry) {
		return raft.ErrLogNotFound
	}
	if err != nil {
		g.fail(fmt.Errorf("%w: %w", ErrStorage, err))
		if g.started.Load() {
			runtime.Goexit()
		}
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

// DeleteRange drops the newest entries after a conflict. Raft drops no others: see trailingLogs.
func (g *guard) DeleteRange(from, _ uint64) error {
	return g.write("truncate the raft log", func() error { return g.file.DropFrom(from) })
}

// dropSuperseded drops the entries up to a snapshot's, unless the log has that one. They may never
// have been committed, and this node would send them to others when it leads. Later entries stay,
// because Raft remembers the last one; the leader's next entry replaces them.
func (g *guard) dropSuperseded(index, term uint64) error {
	if first, _ := g.file.Bounds(); first == 0 || first > index || g.has(index, term) {
		return nil
	}
	return g.write("cut the raft log", func() error { return g.file.DropBefore(index + 1) })
}

// has reports whether the log has that entry.
func (g *guard) has(index, term uint64) bool {
	entry, err := readEntry(g.file, index)
	return err == nil && entry.Term == term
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
			wake(e.compactor.synced)
		}
	}
}

func (e *engine) syncStateOnce() error {
	return e.disk.write("sync the state file", e.state.machine.Sync)
}

// wake gives c a value, unless it has one.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

const (
	// minLogLimit is how many bytes the log may have however small the state is.
	minLogLimit = 8 << 20
	// compactRetry is the pause after a failure, which costs only space.
	compactRetry = time.Minute
)

// compactor bounds the log in bytes. The limit is the size of the state, and at least minLogLimit.
// When the log or the last snapshot is larger, it takes a snapshot and cuts the log to a quarter of
// the limit. Entries are appended and applied meanwhile.
//
// The limit grows with the state, so snapshots write about as much as the log does, at most. It
// also gives a follower time for a large snapshot: one that receives four times as fast as the log
// grows needs two snapshots at worst.
type compactor struct {
	e     *engine
	files *snapshots
	opts  *Options
	// synced gets a value after each sync of the state file.
	synced chan struct{}
	// mu is held to take a snapshot or to install a leader's. Raft takes the one that ends last
	// for the newest.
	mu ChanMutex
}

func newCompactor(e *engine, files *snapshots, opts *Options) *compactor {
	return &compactor{e: e, files: files, opts: opts, synced: make(chan struct{}, 1), mu: NewChanMutex()}
}

// run compacts until ctx ends. It also replaces a snapshot that cannot be read: Raft would go on
// trying to send that one.
func (c *compactor) run(ctx context.Context) {
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-c.synced:
			err = c.compact(ctx)
		case <-c.files.unreadable:
			if _, err = c.snapshot(ctx); err == nil {
				c.opts.Logger.Error("a snapshot was damaged; the state was written into another one")
			}
		}
		if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) && ctx.Err() == nil {
			c.opts.Logger.Warn("the raft log could not be compacted", "err", err, "retry_in", compactRetry)
			clock.Sleep(ctx, compactRetry)
		}
	}
}

// compact takes a snapshot and cuts the log, if that is due.
func (c *compactor) compact(ctx context.Context) error {
	state, err := c.opts.Machine.Size()
	if err != nil {
		return err
	}
	limit := max(state, minLogLimit)
	log, logLimit := c.e.file, cmp.Or(c.opts.LogLimit, limit)
	if log.Size() <= logLimit && c.files.size.Load() <= limit {
		return nil
	}
	index, err := c.snapshot(ctx)
	if err != nil {
		return err
	}
	// With this sync two files have what is cut, so either may be damaged.
	if err := c.e.syncStateOnce(); err != nil {
		return err
	}
	return log.DropBefore(min(index+1, log.Tail(logLimit/4)))
}

// snapshot takes one, and returns the index up to which this node needs no entries any more.
func (c *compactor) snapshot(ctx context.Context) (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.e.await(ctx, func() raft.Future { return c.e.raft.Snapshot() }); err != nil {
		return 0, err
	}
	// The newest may be a leader's that could not be restored.
	newest, err := c.files.newest()
	return min(newest.Index, c.e.raft.AppliedIndex()), err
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
