package fsm_test

import (
	"bytes"
	"flag"
	"path/filepath"
	"testing"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// replica is a Machine with its own file and log.
type replica struct {
	t testing.TB
	*fsm.Machine
	state *store.State
	// log holds the applied entries, so that other replicas can apply them too.
	log []fsm.LogEntry
}

// newReplica returns an empty replica. A property test must close it after each run, or it runs out of
// file descriptors while it shrinks a failure.
func newReplica(t testing.TB) *replica {
	t.Helper()
	return openReplica(t, filepath.Join(t.TempDir(), "state.db"))
}

func openReplica(t testing.TB, path string) *replica {
	t.Helper()
	state, err := store.OpenState(path, store.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	m, err := fsm.Open(fsm.Options{State: state})
	if err != nil {
		t.Fatal(err)
	}
	r := &replica{t: t, Machine: m, state: state}
	t.Cleanup(r.close)
	return r
}

func (r *replica) close() {
	if err := r.Machine.Close(); err != nil {
		r.t.Error(err)
	}
	if err := r.state.Close(); err != nil {
		r.t.Error(err)
	}
}

// logEntry returns a log entry with the given commands.
func logEntry(t testing.TB, index uint64, stamp model.Millis, cmds ...command.Command) fsm.LogEntry {
	t.Helper()
	b, err := command.Encode(command.Envelope{Stamp: stamp, Proposer: "n1", Commands: cmds})
	if err != nil {
		t.Fatal(err)
	}
	return fsm.LogEntry{Index: index, Term: 1, Data: b}
}

// applyCommands applies cmds as one log entry with the given timestamp, and returns their results.
func (r *replica) applyCommands(stamp model.Millis, cmds ...command.Command) []command.Result {
	r.t.Helper()
	return r.apply(logEntry(r.t, r.View().Index()+1, stamp, cmds...))[0]
}

func (r *replica) apply(batch ...fsm.LogEntry) [][]command.Result {
	r.t.Helper()
	results, err := r.ApplyBatch(batch)
	if err != nil {
		r.t.Fatal(err)
	}
	if len(results) != len(batch) {
		r.t.Fatalf("ApplyBatch returned %d results, want %d", len(results), len(batch))
	}
	r.log = append(r.log, batch...)
	return results
}

// mustApply applies one command that must succeed.
func (r *replica) mustApply(stamp model.Millis, c command.Command) command.Result {
	r.t.Helper()
	res := r.applyCommands(stamp, c)[0]
	if res.Code != command.CodeOK {
		r.t.Fatalf("result of %v = %v (%v), want CodeOK", c.Kind(), res.Code, res.Detail)
	}
	return res
}

// entry returns the ledger entry for a key, or an empty one.
func (r *replica) entry(k model.DeliveryKey) model.Entry {
	if e, ok := r.View().Entry(k); ok {
		return *e
	}
	return model.Entry{Key: k}
}

// dump returns a snapshot of the state. Equal states have equal snapshots.
func (r *replica) dump() []byte {
	r.t.Helper()
	s, err := r.Snapshot()
	if err != nil {
		r.t.Fatal(err)
	}
	defer s.Release()
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		r.t.Fatal(err)
	}
	return b.Bytes()
}

func token(name string) (t model.Token) {
	copy(t[:], name)
	return t
}

func putConfigCommand(yaml string, tok string) command.PutConfig {
	v := model.ConfigVersion{YAML: []byte(yaml), Author: "ann"}
	v.SHA256 = v.Sum()
	return command.PutConfig{Token: token(tok), Version: v}
}
