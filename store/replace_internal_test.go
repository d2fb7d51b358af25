//go:build linux

package store

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tocsin/fsm/model"
)

var impatient = Options{NoSync: true, LockTimeout: time.Millisecond}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// stateAt returns a state with the given index, and about 100 KB for each of its configurations.
func stateAt(t testing.TB, index, configs uint64) *State {
	t.Helper()
	s, err := OpenState(filepath.Join(t.TempDir(), "state.db"), impatient)
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	must(t, s.Update(func(tx *Tx) error {
		for rev := range configs {
			must(t, tx.PutConfig(&model.ConfigVersion{Rev: rev + 1, YAML: make([]byte, 100_000)}))
		}
		return tx.PutMeta(Meta{Cluster: "c1", Index: index})
	}))
	must(t, s.Sync())
	return s
}

func indexOf(t *testing.T, s *State) uint64 {
	t.Helper()
	snap, err := s.Snapshot()
	must(t, err)
	must(t, snap.Release())
	return snap.Meta().Index
}

func restoreIndex(t *testing.T, s *State, index uint64) error {
	t.Helper()
	snap, err := stateAt(t, index, 0).Snapshot()
	must(t, err)
	var b bytes.Buffer
	_, err = snap.WriteTo(&b)
	must(t, errors.Join(err, snap.Release()))
	return s.Restore(&b, nil)
}

// mostlyFreeState returns a state that Shrink compacts.
func mostlyFreeState(t *testing.T) *State {
	s := stateAt(t, 1, 50)
	must(t, s.Update(func(tx *Tx) error {
		for rev := range uint64(50) {
			must(t, tx.DeleteConfig(rev+1))
		}
		return nil
	}))
	must(t, s.Sync())
	return s
}

// renameLikeSMB refuses to replace a file that this process has open or mapped.
func renameLikeSMB(from, to string) error {
	target, err := filepath.EvalSymlinks(to)
	maps, mapsErr := os.ReadFile("/proc/self/maps")
	if err := errors.Join(err, mapsErr); err != nil {
		return err
	}
	links, _ := filepath.Glob("/proc/self/fd/*")
	isOpen := slices.ContainsFunc(links, func(link string) bool {
		path, _ := os.Readlink(link)
		return path == target
	})
	if isOpen || strings.Contains(string(maps), target+"\n") {
		return syscall.EACCES
	}
	return os.Rename(from, to)
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// The restore comes while a backup waits for its recipient.
func TestRestoreOnSMB(t *testing.T) {
	s := stateAt(t, 1, 5)
	s.db.rename = renameLikeSMB
	snap, err := s.Snapshot()
	must(t, err)
	_, err = snap.WriteTo(writerFunc(func(b []byte) (int, error) {
		must(t, restoreIndex(t, s, 2))
		return len(b), nil
	}))
	_, again := snap.WriteTo(io.Discard)
	if !errors.Is(err, ErrReplaced) || !errors.Is(again, ErrReplaced) {
		t.Errorf("WriteTo during a restore = %v, and after it = %v; want ErrReplaced", err, again)
	}
	must(t, snap.Release())
	if got := indexOf(t, s); got != 2 {
		t.Errorf("index after the restore = %d, want 2", got)
	}
}

func TestShrinkOnSMB(t *testing.T) {
	s := mostlyFreeState(t)
	s.db.rename = renameLikeSMB
	s.Shrink()
	if size, _, err := s.Size(); err != nil || size > 1<<20 {
		t.Errorf("Size after Shrink = %d, %v; want under 1 MiB", size, err)
	}
}

func TestShrinkSparesASnapshotTakenMeanwhile(t *testing.T) {
	s := mostlyFreeState(t)
	var snap *Snapshot
	s.db.o.OpenFile = func(name string, flag int, perm fs.FileMode) (_ *os.File, err error) {
		snap, err = s.Snapshot()
		must(t, err)
		return os.OpenFile(name, flag, perm)
	}
	s.Shrink()
	_, err := snap.WriteTo(io.Discard)
	must(t, errors.Join(err, snap.Release()))
	s.db.o.OpenFile = nil
	s.Shrink()
	if size, _, err := s.Size(); err != nil || size > 1<<20 {
		t.Errorf("Size after the next Shrink = %d, %v; want under 1 MiB", size, err)
	}
}

// On either side of the rename, a crash leaves a whole state, and a second process is refused.
func TestAroundTheRename(t *testing.T) {
	s := stateAt(t, 1, 0)
	check := func(want uint64) {
		if _, err := OpenState(s.Path(), impatient); !errors.Is(err, ErrLocked) {
			t.Errorf("second OpenState at index %d = %v, want ErrLocked", want, err)
		}
		dir := t.TempDir()
		must(t, os.CopyFS(dir, os.DirFS(filepath.Dir(s.Path()))))
		crashed, err := OpenState(filepath.Join(dir, "state.db"), impatient)
		must(t, err)
		if got := indexOf(t, crashed); got != want {
			t.Errorf("index after a crash = %d, want %d", got, want)
		}
		must(t, crashed.Close())
	}
	s.db.rename = func(from, to string) error {
		check(1)
		defer check(2)
		return os.Rename(from, to)
	}
	must(t, restoreIndex(t, s, 2))
}

func TestSecondProcessThatOpenedTheReplacedFileIsRefused(t *testing.T) {
	s, o := stateAt(t, 1, 0), impatient
	o.OpenFile = func(name string, flag int, perm fs.FileMode) (*os.File, error) {
		f, err := os.OpenFile(name, flag, perm)
		return f, errors.Join(err, restoreIndex(t, s, 2))
	}
	if _, err := OpenState(s.Path(), o); !errors.Is(err, ErrLocked) {
		t.Errorf("second OpenState = %v, want ErrLocked", err)
	}
}

func TestFailedRename(t *testing.T) {
	for name, c := range map[string]struct {
		effect    func(from, to string) error
		wantErr   error
		wantIndex uint64 // 0 if the state must be closed
	}{
		"without effect":        {func(_, _ string) error { return nil }, syscall.EIO, 1},
		"that took effect":      {os.Rename, nil, 2},
		"that removed the file": {func(_, to string) error { return os.Remove(to) }, syscall.EIO, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := stateAt(t, 1, 0)
			s.db.rename = func(from, to string) error { return errors.Join(c.effect(from, to), syscall.EIO) }
			if err := restoreIndex(t, s, 2); !errors.Is(err, c.wantErr) {
				t.Errorf("Restore = %v, want %v", err, c.wantErr)
			}
			err := errors.Join(s.Update(func(tx *Tx) error { return tx.PutNode(model.Node{ID: "n1"}) }), s.Sync())
			if c.wantIndex == 0 {
				if !errors.Is(err, ErrClosed) {
					t.Errorf("Update = %v, want ErrClosed", err)
				}
			} else if got := indexOf(t, s); err != nil || got != c.wantIndex {
				t.Errorf("Update = %v at index %d, want success at %d", err, got, c.wantIndex)
			}
		})
	}
}

// NFS 4 refuses an exclusive lock on a read-only descriptor, and SMB a second lock on any descriptor.
func TestCheckTakesASharedLockAndReleasesIt(t *testing.T) {
	s := stateAt(t, 1, 0)
	must(t, s.Close())
	checked, err := os.Open(s.Path())
	must(t, err)
	defer checked.Close()
	other, err := os.Open(s.Path())
	must(t, err)
	defer other.Close()
	must(t, syscall.Flock(int(other.Fd()), syscall.LOCK_SH))
	if err := lockAndCheck(checked, 0); err != nil {
		t.Errorf("lockAndCheck beside a shared lock = %v, want success", err)
	}
	if err := syscall.Flock(int(other.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		t.Errorf("exclusive lock after lockAndCheck = %v, want success", err)
	}
}
