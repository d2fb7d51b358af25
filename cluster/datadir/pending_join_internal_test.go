package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tocsin/fsm/model"
	"tocsin/store"
)

// move moves the node in dir to a cluster under the given ID, and returns the stored Join.
func move(t *testing.T, dir string, at time.Time, id model.NodeID) Join {
	t.Helper()
	must(t, Move(dir, at, Join{Address: "member:9094"}, Identity{ID: id}, []byte("key of "+id)))
	_, err := FinishReplace(dir)
	must(t, err)
	j, err := LoadJoin(dir)
	must(t, err)
	identity, err := LoadIdentity(dir)
	must(t, err)
	credentials, err := os.ReadFile(filepath.Join(dir, CredentialsFile))
	must(t, err)
	if !j.IsPending() || j.Address != "member:9094" || identity.ID != id || string(credentials) != "key of "+string(id) {
		t.Errorf("got join %+v, identity %+v and credentials %q; want a pending join of node %s", j, identity, credentials, id)
	}
	for _, name := range []string{StateFile, RaftDir} {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			t.Errorf("%s of the old cluster is still in place", name)
		}
	}
	return j
}

var memberFiles = files{StateFile: "old", "raft/raft.db": "old", CredentialsFile: "old", IdentityFile: "old", LocalFile: "old"}

func TestMoveKeepsACompleteDirectory(t *testing.T) {
	dir := t.TempDir()
	must(t, memberFiles.write(dir))
	j := move(t, dir, now, "new")
	expectFiles(t, filepath.Join(dir, j.KeptIn), memberFiles)
	local, err := store.OpenLocal(filepath.Join(dir, LocalFile), store.Options{})
	must(t, err)
	must(t, local.Close())
}

// A node that moves again before its import must still import its original data (I25).
func TestMoveBeforeTheImport(t *testing.T) {
	dir := t.TempDir()
	must(t, memberFiles.write(dir))
	first := move(t, dir, now, "first")
	for i := range maxKept + 2 {
		must(t, files{StateFile: "partly replicated", LocalFile: "sent meanwhile"}.write(dir))
		if j := move(t, dir, now.Add(time.Duration(1+i)*time.Minute), "next"); j.KeptIn != first.KeptIn {
			t.Errorf("KeptIn = %q, want %q", j.KeptIn, first.KeptIn)
		}
		if b, err := os.ReadFile(filepath.Join(dir, LocalFile)); string(b) != "sent meanwhile" {
			t.Errorf("%s contains %.20q (%v), want it unchanged", LocalFile, b, err)
		}
	}
	expectFiles(t, filepath.Join(dir, first.KeptIn), memberFiles)

	first.Import = &model.JoinImport{}
	must(t, errors.Join(first.Save(dir), files{StateFile: "imported"}.write(dir)))
	j := move(t, dir, now.Add(time.Hour), "last")
	if b, err := os.ReadFile(filepath.Join(dir, j.KeptIn, StateFile)); string(b) != "imported" {
		t.Errorf("after the import, a move keeps the state %q (%v), want the current one", b, err)
	}
}

func TestDamagedJoinFile(t *testing.T) {
	for _, text := range []string{"noise", "{}", `{"kept_in":"../elsewhere"}`} {
		dir := t.TempDir()
		must(t, files{JoinFile: text}.write(dir))
		if _, err := LoadJoin(dir); !errors.Is(err, store.ErrDamaged) {
			t.Errorf("%s: LoadJoin() = %v, want ErrDamaged", text, err)
		}
	}
}
