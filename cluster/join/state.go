package join

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// StateOptions configures a [State]. All fields are required.
type StateOptions struct {
	DataDir string
	// Inherited receives the previous cluster's data while the import is pending.
	Inherited *atomic.Pointer[model.Inherited]
	Now       func() time.Time
	Logger    *slog.Logger
}

// State is the progress of a node's join. It is created before the node opens its files, because
// the other parts of the node depend on it. It is safe for concurrent use.
type State struct {
	opts StateOptions
	// done is closed when no import is pending.
	done chan struct{}
	// previous is nil when no import is pending.
	previous atomic.Pointer[previousCluster]
	// alertsHeld blocks the connections of the alert exchange.
	alertsHeld atomic.Bool

	mu     sync.Mutex // guards record and its file
	record datadir.Join
}

// NewState returns the state for a record from datadir.LoadJoin. If the join is pending, it loads
// the data that remains to be imported.
func NewState(record datadir.Join, o StateOptions) *State {
	s := &State{opts: o, done: make(chan struct{}), record: record}
	if !record.IsPending() {
		close(s.done)
		return s
	}
	previous := s.readPrevious()
	s.previous.Store(previous)
	s.alertsHeld.Store(true)
	o.Inherited.Store(previous.inherited())
	o.Logger.Info("Joining another cluster", "address", record.Address, "kept_in", previous.dir)
	return s
}

// awaitImport waits for a pending import to finish, and reports whether it finished before the
// timeout. It returns true at once if no import is pending.
func (s *State) awaitImport(ctx context.Context, timeout time.Duration) bool {
	if !s.IsPending() {
		return true
	}
	select {
	case <-s.done:
		return true
	case <-time.After(timeout):
	case <-ctx.Done():
	}
	return false
}

// IsPending reports whether the node has left its previous cluster and has yet to import its data.
func (s *State) IsPending() bool { return s.previous.Load() != nil }

func (s *State) current() datadir.Join {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.record
}

// PendingRecord returns the pending join, or the zero Join.
func (s *State) PendingRecord() datadir.Join {
	if !s.IsPending() {
		return datadir.Join{}
	}
	return s.current()
}

// refusalTTL is how long a node reports the items that it could not import.
const refusalTTL = 24 * time.Hour

// RefusedImports returns the items that the cluster refused when this node moved into it, for a day
// after the move. Nobody watches an automatic move, and the alerts of a refused silence are notified.
func (s *State) RefusedImports() []model.RefusedImport {
	report := s.current().Import
	if report == nil || s.opts.Now().Sub(report.At.Time) > refusalTTL {
		return nil
	}
	return report.Refused
}

// markImported ends a pending join: the previous cluster's data is no longer in effect.
func (s *State) markImported() {
	s.opts.Inherited.Store(nil)
	s.previous.Store(nil)
	s.alertsHeld.Store(false)
	close(s.done)
}

// update changes the record and its file. After an error both are unchanged.
func (s *State) update(change func(*datadir.Join)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.record
	change(&next)
	if err := next.Save(s.opts.DataDir); err != nil {
		return fmt.Errorf("record the join: %w", err)
	}
	s.record = next
	return nil
}

// PreviousConfig returns the previous cluster's configuration while a join is pending, or nil.
func (s *State) PreviousConfig() *model.ConfigVersion {
	if p := s.previous.Load(); p != nil && p.state != nil {
		return p.state.Config()
	}
	return nil
}

// Records is a set of replicated records. *fsm.View implements it.
type Records interface {
	RecordRev() uint64
	Record(kind model.RecordKind, name string) (model.Record, bool)
	Records(kind model.RecordKind) iter.Seq[model.Record]
}

// AccessRecords returns the API tokens that are in effect, given the node's current state. The tokens
// of the previous cluster stay in effect until the node has received the state of the new cluster.
// Otherwise a stalled join would reject the alerts of a Prometheus that uses one of them.
func (s *State) AccessRecords(current *fsm.View) Records {
	if p := s.previous.Load(); p != nil && p.state != nil && current.Cluster() == "" {
		return previousRecords{p.state}
	}
	return current
}

// previousRecords holds the records of the previous cluster. It sets the top bit of the revision,
// because readers cache records by revision and must not confuse the two clusters.
type previousRecords struct{ state *fsm.View }

func (r previousRecords) RecordRev() uint64 { return r.state.RecordRev() | 1<<63 }

func (r previousRecords) Record(kind model.RecordKind, name string) (model.Record, bool) {
	return r.state.Record(kind, name)
}

func (r previousRecords) Records(kind model.RecordKind) iter.Seq[model.Record] {
	return r.state.Records(kind)
}
