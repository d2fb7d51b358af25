package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/fsm/command"
	"tocsin/store"
)

// ErrClosed is returned after Close has been called.
var ErrClosed = errors.New("the state machine is closed")

// Options configures a [Machine].
type Options struct {
	// State is the open state file. The Machine is its only writer, but does not close it.
	State *store.State
	// Logger and Registerer may be nil.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// MaxVersion is the newest command version that the Machine applies. The default is
	// command.Version; tests use it to simulate other releases.
	MaxVersion uint32
}

// Machine is the replicated state machine. It applies the log to the state file and to an in-memory
// [View]. It is safe for concurrent use.
type Machine struct {
	state      *store.State
	maxVersion uint32
	logger     *slog.Logger
	metrics    *metrics
	watch      watch

	view      atomic.Pointer[View]
	checksums checksumRing

	// applyMu is held while the state changes. It is acquired before the locks of the store and of
	// watch.
	applyMu sync.Mutex

	closed atomic.Bool
}

// LogEntry is an entry of the Raft log. An entry without Data, such as a no-op or a membership
// change, only advances the index.
type LogEntry struct {
	Index, Term uint64
	Data        []byte
}

// Open returns a Machine with the state in o.State. It returns store.ErrDamaged if the file is
// corrupt, and command.ErrTooNew if the cluster requires a newer release.
func Open(o Options) (*Machine, error) {
	m := &Machine{state: o.State, logger: o.Logger, maxVersion: cmp.Or(o.MaxVersion, command.Version)}
	if m.logger == nil {
		m.logger = slog.New(slog.DiscardHandler)
	}
	v, err := m.read()
	if err != nil {
		return nil, fmt.Errorf("open the state machine: %w", err)
	}
	m.view.Store(v)
	m.checksums.reset(v)
	m.watch.open()
	if m.metrics, err = newMetrics(m, o.Registerer); err != nil {
		return nil, fmt.Errorf("open the state machine: %w", err)
	}
	m.logger.Info("Opened state machine", "index", v.index, "cluster", string(v.cluster),
		"entries", v.EntryCount(), "silences", v.SilenceCount(), "nodes", v.nodes.Len())
	return m, nil
}

// MaxVersion returns the newest command version that m applies.
func (m *Machine) MaxVersion() uint32 { return m.maxVersion }

// View returns the state as of the last applied batch. It does not block.
func (m *Machine) View() *View { return m.view.Load() }

// ApplyBatch applies log entries in a single transaction, and returns one result for each command
// of each entry. Entries that the state already includes yield CodeSkipped, and an undecodable
// entry yields a single CodeInvalid.
//
// Changes to the ledger and to silences reach the disk with the next Sync; until then, the Raft log
// preserves them. Other changes are rare and are synced immediately, for two reasons. A starting
// node needs its cluster ID and members before it can trust its log. And a power failure must not
// bring back a revoked token.
//
// After any error the node must stop applying: either its disk has failed, or an entry needs a
// newer release (command.ErrTooNew). If only the sync failed, the batch has been applied.
func (m *Machine) ApplyBatch(batch []LogEntry) ([][]command.Result, error) {
	entries, err := m.decode(batch)
	if err != nil {
		return nil, err
	}
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	if m.closed.Load() {
		return nil, ErrClosed
	}
	before := m.view.Load()
	if !slices.ContainsFunc(entries, func(e decodedEntry) bool { return e.entry.Index > before.index }) {
		return applyAll(&stage{v: before}, entries), nil
	}
	done := m.metrics.startBatch()
	var results [][]command.Result
	var change Change
	v := before.clone()
	s := &stage{v: v}
	err = m.state.Update(func(tx *store.Tx) (err error) {
		s.tx = tx
		results = applyAll(s, entries)
		change, err = s.finish()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("apply up to log entry %d: %w", batch[len(batch)-1].Index, err)
	}
	clusterChanged := v.cluster != before.cluster
	if change.Config || change.Nodes || change.Records || clusterChanged {
		err = m.Sync()
	}
	m.checksums.add(s.checksums)
	m.publish(v, change)
	done(entries, results)
	return results, err
}

func applyAll(s *stage, entries []decodedEntry) [][]command.Result {
	results := make([][]command.Result, len(entries))
	sumBefore := s.v.contentSum
	for i := range entries {
		if entries[i].entry.Index <= s.v.index {
			results[i] = entries[i].skippedResults()
			continue
		}
		results[i] = s.applyEntry(&entries[i])
		s.v.contentSum = sumBefore + s.tx.ChecksumDelta()
		s.checksums = append(s.checksums, checksumOf(s.v))
	}
	return results
}

// Sync makes all applied changes durable; see [store.State.Sync].
func (m *Machine) Sync() error { return m.state.Sync() }

// Shrink compacts the state file if it is mostly free space.
func (m *Machine) Shrink() { m.state.Shrink() }

// Size returns the number of bytes in use in the state file. A snapshot is smaller than that.
func (m *Machine) Size() (int64, error) {
	size, free, err := m.state.Size()
	return size - free, err
}

func (m *Machine) read() (v *View, err error) {
	err = m.state.View(func(tx *store.Tx) error {
		v, err = m.load(tx)
		return err
	})
	return v, err
}

// load builds a view from tx, and checks that this release supports the cluster's minimum command
// version.
func (m *Machine) load(tx *store.Tx) (*View, error) {
	v, err := load(tx)
	if err == nil && v.minVersion > m.maxVersion {
		err = fmt.Errorf("the cluster's minimum version is %d: %w", v.minVersion, command.ErrTooNew)
	}
	return v, err
}

// publish makes v visible to readers, and then notifies waiters and observers.
func (m *Machine) publish(v *View, c Change) {
	m.view.Store(v)
	m.watch.wake(c)
}

// Close makes WaitApplied and later calls of ApplyBatch return ErrClosed. It does not wait for a
// batch in progress, because the batch may be stuck on a hung disk. Views remain readable and the
// state file remains open. Close may be called more than once.
func (m *Machine) Close() error {
	if !m.closed.Swap(true) {
		m.watch.close()
		m.metrics.unregister()
	}
	return nil
}
