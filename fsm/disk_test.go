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
	r.applyCommands(1, command.PutNode{Node: model.Node{ID: "n1"}})
	r.applyCommands(1, command.PutNode{Node: model.Node{ID: "n1", Name: "x"}})
	index := r.View().Index()

	originalFD, err := syscall.Dup(int(file.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	devFull, err := syscall.Open("/dev/full", syscall.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Dup3(devFull, int(file.Fd()), syscall.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	batch := []fsm.LogEntry{logEntry(t, index+1, 1, command.Claim{ClaimRequest: model.ClaimRequest{
		Key: testKey, Token: token("t"), Node: "n1", Firing: alerts("a"),
	}})}
	r.apply(batch...)
	if err := r.Sync(); !errors.Is(err, store.ErrDiskFull) {
		t.Errorf("Sync on a full disk = %v, want ErrDiskFull", err)
	}
	join := logEntry(t, index+2, 1, command.PutNode{Node: model.Node{ID: "n2"}})
	if _, err := r.ApplyBatch([]fsm.LogEntry{join}); !errors.Is(err, store.ErrDiskFull) {
		t.Errorf("adding a member on a full disk = %v, want ErrDiskFull", err)
	}
	if err := errors.Join(syscall.Dup3(originalFD, int(file.Fd()), syscall.O_CLOEXEC), syscall.Close(originalFD), syscall.Close(devFull)); err != nil {
		t.Fatal(err)
	}
	before := r.View()
	r.close()
	if v := openReplica(t, path).View(); v.Index() != index+2 || v.ClaimCount() != 1 || v.StateHash() != before.StateHash() {
		t.Errorf("reopened state has index %d and %d claims, want index %d, one claim and the same hash", v.Index(), v.ClaimCount(), before.Index())
	}
}
