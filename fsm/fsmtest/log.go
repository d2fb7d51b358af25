package fsmtest

import (
	"context"
	"crypto/rand"
	"errors"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// nodeID is the proposer of every entry.
const nodeID = "test"

// Log stands in for the Raft log of a single-node cluster: it applies each proposal to Machine
// immediately. It is safe for concurrent use.
type Log struct {
	Machine *fsm.Machine

	t  testing.TB
	mu sync.Mutex // guards the fields below

	index      uint64
	err        error
	beforeNext func()
}

// NewLog returns a Log with an empty state machine, which is closed when the test ends.
func NewLog(t testing.TB) *Log {
	t.Helper()
	state, err := store.OpenState(filepath.Join(t.TempDir(), "state.db"), store.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	machine, err := fsm.Open(fsm.Options{State: state})
	if err != nil {
		t.Fatal(errors.Join(err, state.Close()))
	}
	t.Cleanup(func() {
		if err := errors.Join(machine.Close(), state.Close()); err != nil {
			t.Error(err)
		}
	})
	return &Log{Machine: machine, t: t}
}

// Bootstrap gives the state machine a cluster ID.
func (l *Log) Bootstrap(id model.ClusterID) {
	l.t.Helper()
	l.MustApply(command.BootstrapCluster{ID: id})
}

// MustApply proposes cmds, and fails the test unless all of them succeed.
func (l *Log) MustApply(cmds ...command.Command) {
	l.t.Helper()
	results, err := l.Propose(l.t.Context(), cmds...)
	if err != nil {
		l.t.Fatal(err)
	}
	for i, r := range results {
		if r.Code != command.CodeOK {
			l.t.Fatalf("%T: %+v", cmds[i], r)
		}
	}
}

// Fail makes all later proposals return err. Fail(nil) restores normal operation.
func (l *Log) Fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = err
}

// BeforeNext registers f to run just before the next proposal is applied. f may propose commands
// itself, to simulate another node that wins a race.
func (l *Log) BeforeNext(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beforeNext = f
}

// Propose applies cmds as one log entry and returns their results.
func (l *Log) Propose(ctx context.Context, cmds ...command.Command) ([]command.Result, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return nil, l.err
	}
	if f := l.beforeNext; f != nil {
		l.beforeNext = nil
		l.mu.Unlock()
		defer l.mu.Lock()
		f()
		return l.Propose(ctx, cmds...)
	}
	data, err := command.Encode(command.Envelope{Version: command.Version, Stamp: model.MillisOf(time.Now()), Proposer: nodeID, Commands: cmds})
	if err != nil {
		return nil, err
	}
	l.index++
	results, err := l.Machine.ApplyBatch([]fsm.LogEntry{{Index: l.index, Term: 1, Data: data}})
	if err != nil {
		return nil, err
	}
	return results[0], nil
}

// ProposeAs is like Propose, but records the commands in the audit log if actor has a name.
func (l *Log) ProposeAs(ctx context.Context, actor model.Actor, cmds ...command.Command) ([]command.Result, error) {
	if actor.Name == "" {
		return l.Propose(ctx, cmds...)
	}
	signed := make([]command.Command, len(cmds))
	for i, c := range cmds {
		var token model.Token
		rand.Read(token[:]) // never fails
		signed[i] = command.SignedBy(actor, nodeID, token, c)
	}
	return l.Propose(ctx, signed...)
}

// CatchUp returns nil: a single node is never behind.
func (*Log) CatchUp(context.Context) error { return nil }
