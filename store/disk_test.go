//go:build linux

package store_test

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"tocsin/fsm/model"
	"tocsin/store"
)

// faultyDisk makes writes to an open state file fail. It replaces the file behind the open
// descriptor, so bbolt gets a real error from a real write.
type faultyDisk struct {
	t          *testing.T
	file       *os.File
	originalFD int
}

func openOnFaultyDisk(t *testing.T, path string) (*store.State, *faultyDisk) {
	t.Helper()
	d := &faultyDisk{t: t}
	s := openState(t, path, store.Options{OpenFile: func(name string, flag int, perm os.FileMode) (*os.File, error) {
		f, err := os.OpenFile(name, flag, perm)
		d.file = f
		return f, err
	}})
	originalFD, err := syscall.Dup(int(d.file.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	d.originalFD = originalFD
	t.Cleanup(func() {
		if err := syscall.Close(originalFD); err != nil {
			t.Error(err)
		}
	})
	return s, d
}

// redirectTo points the descriptor at the named file.
func (d *faultyDisk) redirectTo(name string, flag int) {
	d.t.Helper()
	fd, err := syscall.Open(name, flag|syscall.O_CLOEXEC, 0)
	if err != nil {
		d.t.Fatal(err)
	}
	if err := errors.Join(syscall.Dup3(fd, int(d.file.Fd()), syscall.O_CLOEXEC), syscall.Close(fd)); err != nil {
		d.t.Fatal(err)
	}
}

func (d *faultyDisk) repair() {
	d.t.Helper()
	if err := syscall.Dup3(d.originalFD, int(d.file.Fd()), syscall.O_CLOEXEC); err != nil {
		d.t.Fatal(err)
	}
}

// On a full disk, reads keep working and writes succeed again once there is space.
func TestDiskFull(t *testing.T) {
	path := statePath(t)
	s, d := openOnFaultyDisk(t, path)
	populate(t, s, "c1", 42, 2000)
	// Create free pages in the file, so that bbolt fails when it writes a page rather than when it
	// grows the file.
	update(t, s, func(tx *store.Tx) error {
		for i := range 1000 {
			if err := tx.DeleteEntry(entry(i).Key); err != nil {
				return err
			}
		}
		return nil
	})
	update(t, s, func(tx *store.Tx) error { return tx.PutNode(model.Node{ID: "n2"}) })
	d.redirectTo("/dev/full", syscall.O_RDWR)
	noError(t, s.Update(func(tx *store.Tx) error { return tx.PutEntry(entry(7)) }))
	before := dump(t, s)
	for range 3 {
		if err := s.Sync(); !errors.Is(err, store.ErrDiskFull) {
			t.Fatalf("Sync on a full disk = %v, want ErrDiskFull", err)
		}
	}
	if string(dump(t, s)) != string(before) {
		t.Error("a failed sync has changed the state")
	}
	d.repair()
	noError(t, s.Sync())
	if got := len(entries(t, s)); got != 1001 {
		t.Errorf("got %d entries after the disk has space again, want 1001", got)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openState(t, path, noSync)
	if got := len(entries(t, s)); got != 1001 {
		t.Errorf("got %d entries after reopening, want 1001", got)
	}
}

// A read-only disk is not reported as full.
func TestDiskReadOnly(t *testing.T) {
	path := statePath(t)
	s, d := openOnFaultyDisk(t, path)
	populate(t, s, "c1", 42, 10)
	update(t, s, func(tx *store.Tx) error { return tx.DeleteEntry(entry(1).Key) })
	d.redirectTo(path, syscall.O_RDONLY)
	noError(t, s.Update(func(tx *store.Tx) error { return tx.PutEntry(entry(7)) }))
	if err := s.Sync(); err == nil || errors.Is(err, store.ErrDiskFull) {
		t.Errorf("Sync of a read-only file = %v, want an error other than ErrDiskFull", err)
	}
	d.repair()
	update(t, s, func(tx *store.Tx) error { return tx.PutEntry(entry(7)) })
}
