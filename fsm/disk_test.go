//go:build linux

package fsm_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// A claim is applied without a sync, but a membership change needs one. Neither is lost if the disk
// fails.
func TestFailedSync(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	var file *os.File
	state, err := store.OpenState(path, store.Options{OpenFile: func(name string, flag int, perm os.FileMode) (*os.File, error) {
		f, err := os.OpenFile(name, flag, perm)
		file = f
		return f, err
	}})
	if err != nil {
		t.Fatal(err)
	}
	m, err := fsm.Open(fsm.Options{State: state})
	if err != nil {
		t.Fatal(err)
	}
	r := &replica{t: t, Machine: m, state: state}
	t.Cleanup(r.close)
	r.do(1, command.PutNode{Node: model.Node{ID: "n1"}})
	r.do(1, command.PutNode{Node: model.Node{ID: "n1", Name: "x"}})
	index := r.View().Index()

	good, err := syscall.Dup(int(file.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	full, err := syscall.Open("/dev/full", syscall.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Dup3(full, int(file.Fd()), syscall.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	batch := []fsm.LogEntry{logged(t, index+1, 1, command.Claim{ClaimRequest: model.ClaimRequest{
		Key: theKey, Token: token("t"), Node: "n1", Firing: alerts("a"),
	}})}
	r.apply(batch...)
	if err := r.Sync(); !errors.Is(err, store.ErrDiskFull) {
		t.Errorf("a sync on a full disk: %v", err)
	}
	join := logged(t, index+2, 1, command.PutNode{Node: model.Node{ID: "n2"}})
	if _, err := r.ApplyBatch([]fsm.LogEntry{join}); !errors.Is(err, store.ErrDiskFull) {
		t.Errorf("a new member on a full disk: %v", err)
	}
	if err := errors.Join(syscall.Dup3(good, int(file.Fd()), syscall.O_CLOEXEC), syscall.Close(good), syscall.Close(full)); err != nil {
		t.Fatal(err)
	}
	before := r.View()
	r.close()
	if v := openReplica(t, path).View(); v.Index() != index+2 || v.ClaimCount() != 1 || v.StateHash() != before.StateHash() {
		t.Errorf("the file has index %d and %d claims, the view had index %d", v.Index(), v.ClaimCount(), before.Index())
	}
}
