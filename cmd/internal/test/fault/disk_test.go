//go:build system

package fault_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

func newDisk(t *testing.T) *fault.Disk {
	t.Helper()
	testkit.NeedRoot(t)
	d, err := fault.MakeDisk(filepath.Join(t.TempDir(), "disk"), 16<<20)
	noError(t, err)
	t.Cleanup(func() { check(t, d.Close()) })
	return d
}

func mounted(t *testing.T, dir string) bool {
	t.Helper()
	list, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Contains(string(list), " "+dir+" ")
}

func TestFullDisk(t *testing.T) {
	t.Parallel()
	d := newDisk(t)
	c := startChild(t)
	file := filepath.Join(d.Dir, "file")
	if got := c.call("write %s", file); got != responseFor(nil) {
		t.Fatalf("a write to the new disk returned %q, want success", got)
	}
	for range 2 {
		noError(t, d.Fill())
		if got := c.call("write %s", file); got != responseFor(syscall.ENOSPC) {
			t.Errorf("a write to the full disk returned %q, want %q", got, responseFor(syscall.ENOSPC))
		}
		check(t, d.Free())
		if got := c.call("write %s", file); got != responseFor(nil) {
			t.Errorf("a write after Free returned %q, want success", got)
		}
	}
	check(t, d.Free()) // Free is idempotent
}

func TestPowerCutLosesWhatWasNotSynced(t *testing.T) {
	t.Parallel()
	d := newDisk(t)
	f, err := os.Create(filepath.Join(d.Dir, "file"))
	check(t, err)
	_, err = f.WriteString("synced")
	check(t, errors.Join(err, f.Sync()))
	_, err = f.WriteAt([]byte("only written"), 0)
	check(t, errors.Join(err, f.Close()))
	noError(t, d.PowerOff())
	check(t, d.PowerOn())
	if b, err := os.ReadFile(f.Name()); string(b) != "synced" {
		t.Errorf("after the power cut, ReadFile() = %q, %v; want only the synced data", b, err)
	}
}

func TestFrozenDisk(t *testing.T) {
	t.Parallel()
	d := newDisk(t)
	c := startChild(t)
	file := filepath.Join(d.Dir, "file")
	c.call("write %s", file)
	noError(t, d.Freeze())
	c.send("write %s", file)
	if got, ok := c.receive(500 * time.Millisecond); ok {
		t.Fatalf("a write to the frozen disk returned %q, want it to block", got)
	}
	if _, err := os.ReadFile(file); err != nil {
		t.Errorf("read from the frozen disk: %v", err)
	}
	check(t, d.Thaw())
	if got, ok := c.receive(10 * time.Second); got != responseFor(nil) {
		t.Errorf("after Thaw, the blocked write returned %q (responded: %v), want success", got, ok)
	}
	check(t, d.Thaw()) // Thaw is idempotent
}

// TestCloseFrozenDisk checks that Close thaws the disk first.
func TestCloseFrozenDisk(t *testing.T) {
	t.Parallel()
	d := newDisk(t)
	if !mounted(t, d.Dir) {
		t.Fatalf("%s is not mounted", d.Dir)
	}
	noError(t, d.Freeze())
	check(t, d.Close())
	if mounted(t, d.Dir) {
		t.Errorf("%s is mounted after Close", d.Dir)
	}
	left, err := os.ReadDir(filepath.Dir(d.Dir))
	if err != nil || len(left) != 1 || left[0].Name() != "disk" {
		t.Errorf("files left next to the mount point: %v (%v), want nothing", left, err)
	}
}

// TestDiskDiesWithItsOwner kills a process that has frozen a disk. The disk must be removed.
func TestDiskDiesWithItsOwner(t *testing.T) {
	t.Parallel()
	c := startChild(t)
	dir := filepath.Join(t.TempDir(), "disk")
	if got := c.call("freeze %s", dir); got != responseFor(nil) {
		t.Fatalf("make and freeze a disk: %s", got)
	}
	if !mounted(t, dir) {
		t.Fatalf("%s is not mounted", dir)
	}
	check(t, fault.Kill(c.pid()))
	gone := testkit.Eventually(10*time.Second, 10*time.Millisecond, func() bool {
		_, err := os.Stat(dir + ".img")
		return !mounted(t, dir) && errors.Is(err, os.ErrNotExist)
	})
	if !gone {
		t.Error("the disk still exists 10 s after its owner was killed")
	}
}

func TestMakeDiskFails(t *testing.T) {
	t.Parallel()
	testkit.NeedRoot(t)
	dir := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(dir+".img", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if d, err := fault.MakeDisk(dir, 16<<20); !errors.Is(err, os.ErrExist) {
		t.Errorf("MakeDisk with an existing image = %v, %v; want %v", d, err, os.ErrExist)
	}
	if d, err := fault.MakeDisk(dir+"2", 1000); err == nil || mounted(t, dir+"2") {
		t.Errorf("MakeDisk of 1000 bytes = %v, want an error", d)
	}
	if _, err := os.Stat(dir + "2.img"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat of the image after MakeDisk failed = %v, want it removed", err)
	}
}
