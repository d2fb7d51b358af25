package recovery_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/recovery"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const lastTerm = 7

var testKey = model.DeliveryKey{Group: "g", Receiver: "r", Integration: "webhook"}

// withMachine opens the state file in dir for the duration of f.
func withMachine(t *testing.T, dir string, f func(*fsm.Machine)) {
	t.Helper()
	state, err := store.OpenState(filepath.Join(dir, datadir.StateFile), store.Options{})
	must(t, err)
	m, err := fsm.Open(fsm.Options{State: state})
	must(t, err)
	defer func() { must(t, errors.Join(m.Close(), state.Close())) }()
	f(m)
}

func raftFiles(dir string) consensus.Files {
	return consensus.NewFiles(filepath.Join(dir, datadir.RaftDir), slog.New(slog.DiscardHandler))
}

// newMemberDir returns the directory of n1, one of the two voters of cluster "old". The last entry of
// its log creates the join token "late", and has not been applied.
func newMemberDir(t *testing.T) recovery.DataDir {
	t.Helper()
	d := recovery.DataDir{Path: t.TempDir(), Actor: model.Actor{Name: "user:ada"}}
	record := func(kind model.RecordKind, name string) command.Command {
		return command.PutRecord{Record: kind, Name: name, Body: []byte("{}")}
	}
	entries := []*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{
		Servers: []raft.Server{{ID: "n1", Address: "10.0.0.1:9094"}, {ID: "n2", Address: "10.0.0.2:9094"}},
	})}}
	for i, cmds := range [][]command.Command{
		{
			command.BootstrapCluster{ID: "old"},
			command.PutNode{Node: model.Node{ID: "n1", Name: "am-1"}},
			command.PutNode{Node: model.Node{ID: "n2", Name: "am-2"}},
			command.MergeOverlay{Overlay: model.Overlay{Key: testKey, Origin: "n2", Seq: 1, Must: model.NewAlertSet(1)}},
			record(model.RecordPKI, "gossip"), record(model.RecordPKI, "removed"), record(model.RecordJoinToken, "early"),
		},
		{record(model.RecordJoinToken, "late")},
	} {
		data, err := command.Encode(command.Envelope{Stamp: 1, Commands: cmds})
		must(t, err)
		entries = append(entries, &raft.Log{Index: uint64(2 + i), Term: lastTerm, Data: data})
	}
	withMachine(t, d.Path, func(m *fsm.Machine) {
		_, err := m.ApplyBatch([]fsm.LogEntry{{Index: 1, Term: 1}, {Index: 2, Term: lastTerm, Data: entries[1].Data}})
		must(t, err)
	})
	must(t, raftFiles(d.Path).CreateDir())
	log, err := raftFiles(d.Path).OpenLog()
	must(t, err)
	must(t, errors.Join(log.StoreLogs(entries), log.Set([]byte("Node"), []byte("n1")), log.Close()))
	must(t, datadir.Identity{ID: "n1", Cluster: "old", Member: true, HasOthers: true}.Save(d.Path))
	for _, name := range []string{datadir.CredentialsFile, datadir.LocalFile} {
		must(t, os.WriteFile(filepath.Join(d.Path, name), []byte("old"), 0o600))
	}
	return d
}

// expectNewCluster checks that d holds the only member of the cluster in result, which began from the
// state of newMemberDir. It returns the cluster's forks.
func expectNewCluster(t *testing.T, d recovery.DataDir, result recovery.Result) (forks []backup.Fork) {
	t.Helper()
	if result.Previous != "old" || result.Cluster == "old" || result.Node == "n1" || result.Dropped != 2 || result.Doubted != 1 {
		t.Errorf("got %+v, want new IDs, 2 dropped members and 1 uncertain entry", result)
	}
	s, err := d.Inspect()
	must(t, err)
	if s.Cluster != result.Cluster || s.Node != result.Node || !s.Alone || len(s.Members) != 1 || d.HasOtherMembers() {
		t.Errorf("Inspect() = %+v, want the only member of %+v (HasOtherMembers: %t)", s, result, d.HasOtherMembers())
	}
	if _, err := os.Stat(filepath.Join(d.Path, datadir.CredentialsFile)); err == nil {
		t.Error("the node still has the old cluster's key")
	}
	withMachine(t, d.Path, func(m *fsm.Machine) {
		v := m.View()
		if v.Cluster() != result.Cluster || v.RecordCount(model.RecordPKI) != 0 || len(slices.Collect(v.Nodes())) != 0 {
			t.Errorf("the state of cluster %s has the old ID, key or members", v.Cluster())
		}
		if _, ok := v.Record(model.RecordJoinToken, "early"); !ok {
			t.Error("the join token is lost")
		}
		if e, ok := v.Entry(testKey); !ok || len(e.Must) != 0 || !e.Maybe.Has(1) {
			t.Errorf("the ledger entry is %+v, want its alert to be uncertain", e)
		}
		if audit, err := m.Audit(model.AuditQuery{Action: "cluster.fork", Who: "user:ada", Limit: 10}); err != nil || len(audit) != 1 {
			t.Errorf("Audit() = %v, %v; want one entry", audit, err)
		}
		forks = backup.ForksOf(v)

		// A new member gets its state from the snapshot.
		contents, err := raftFiles(d.Path).Read()
		must(t, err)
		if contents.Term <= lastTerm || contents.Node != result.Node {
			t.Errorf("the Raft log is %+v, want one of the new node, in a new term", contents)
		}
		withMachine(t, t.TempDir(), func(joiner *fsm.Machine) {
			must(t, raftFiles(d.Path).Restore(joiner, contents.Snapshot.ID))
			if got := joiner.View(); got.Cluster() != v.Cluster() || got.Checksum() != v.Checksum() {
				t.Errorf("the snapshot has another state, of cluster %s", got.Cluster())
			}
		})
	})
	return forks
}

func TestFork(t *testing.T) {
	d := newMemberDir(t)
	before, err := d.Inspect()
	must(t, err)
	result, err := d.Fork(model.ForkRecovered)
	must(t, err)

	forks := expectNewCluster(t, d, result)
	if len(forks) != 1 || forks[0].Cluster != "old" || forks[0].Reason != model.ForkRecovered || forks[0].By != "am-1" || forks[0].Index != 2 {
		t.Errorf("forks = %+v, want one by am-1 at the last index that is known to be committed", forks)
	}
	withMachine(t, d.Path, func(m *fsm.Machine) {
		if _, ok := m.View().Record(model.RecordJoinToken, "late"); !ok {
			t.Error("the last entry of the log was not applied")
		}
	})
	if b, err := os.ReadFile(filepath.Join(d.Path, datadir.LocalFile)); string(b) != "old" {
		t.Errorf("%s contains %q (%v), want it unchanged", datadir.LocalFile, b, err)
	}
	if kept, err := (recovery.DataDir{Path: result.KeptIn}).Inspect(); err != nil || !reflect.DeepEqual(kept, before) {
		t.Errorf("the kept directory holds %+v (%v), want %+v", kept, err, before)
	}

	second, err := d.Fork(model.ForkAlone)
	must(t, err)
	withMachine(t, d.Path, func(m *fsm.Machine) {
		if v := m.View(); second.Cluster == result.Cluster || !backup.SharesPast(v, result.Cluster) || !backup.SharesPast(v, "old") {
			t.Errorf("after a second fork, the forks are %+v, want both (first cluster: %s, second: %s)", backup.ForksOf(v), result.Cluster, second.Cluster)
		}
	})
}

func TestForkWithoutRaftLog(t *testing.T) {
	d := newMemberDir(t)
	must(t, os.RemoveAll(filepath.Join(d.Path, datadir.RaftDir)))
	result, err := d.Fork(model.ForkRecovered)
	must(t, err)
	expectNewCluster(t, d, result)
}

func TestFailedForkChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newMemberDir(t)
		before, err := d.Inspect()
		must(t, err)
		withMachine(t, d.Path, func(*fsm.Machine) {
			if _, err := d.Fork(model.ForkRecovered); !errors.Is(err, store.ErrLocked) {
				t.Errorf("running node: Fork() = %v, want ErrLocked", err)
			}
		})
		_, err = datadir.FinishReplace(d.Path)
		must(t, err)
		if after, err := d.Inspect(); err != nil || !reflect.DeepEqual(after, before) {
			t.Errorf("Inspect() = %+v, %v; want %+v", after, err, before)
		}

		d.Path = t.TempDir()
		withMachine(t, d.Path, func(*fsm.Machine) {})
		if _, err := d.Fork(model.ForkRecovered); !errors.Is(err, recovery.ErrNoNode) {
			t.Errorf("never a member: Fork() = %v, want ErrNoNode", err)
		}
	})
}
