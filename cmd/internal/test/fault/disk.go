//go:build linux

package fault

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Disk is an ext4 file system on a loop device. It is not safe for concurrent use.
type Disk struct {
	// Dir is the mount point.
	Dir string

	image        string
	cleaner      *exec.Cmd
	cleanerStdin io.Closer // closing it triggers the cleaner
	closeErr     error
	closed       bool
}

// fillerName is the file that Fill writes, or the directory that FillInodes fills.
const fillerName = ".filler"

// cleanerScript thaws and unmounts the disk once its input reaches EOF. That happens when the disk
// is closed, or when the process that made the disk exits for any reason. Without the script,
// processes blocked on a frozen disk could never be killed.
const cleanerScript = `cat >/dev/null; "$1" --unfreeze "$0" 2>/dev/null; umount --lazy "$0" 2>/dev/null; rm -f "$2"; exit 0`

// MakeDisk creates dir and mounts a new disk of size bytes (at least 16 MiB) on it. The image file
// is next to dir. The file system has a journal and no reserved blocks.
func MakeDisk(dir string, size int64) (*Disk, error) {
	if os.Geteuid() != 0 {
		return nil, unsupported("make a disk", os.ErrPermission)
	}
	d := &Disk{Dir: dir, image: filepath.Clean(dir) + ".img"}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("make a disk: %w", err)
	}
	if err := d.format(size); err != nil {
		return nil, errors.Join(err, remove(d.image))
	}
	if err := d.mount(); err != nil {
		return nil, errors.Join(err, remove(d.image))
	}
	if err := d.startCleaner(); err != nil {
		return nil, errors.Join(err, unix.Unmount(dir, unix.MNT_DETACH), remove(d.image))
	}
	return d, nil
}

func (d *Disk) format(size int64) error {
	f, err := os.OpenFile(d.image, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("make a disk: %w", err)
	}
	if err := errors.Join(f.Truncate(size), f.Close()); err != nil {
		return fmt.Errorf("make a disk: %w", err)
	}
	// Disable lazy initialization, so that nothing writes in the background later.
	return run("mkfs.ext4", "-q", "-m", "0", "-J", "size=4", "-E", "lazy_itable_init=0,lazy_journal_init=0", d.image)
}

func (d *Disk) mount() error {
	if err := run("mount", "-t", "ext4", "-o", "loop,noatime", d.image, d.Dir); err != nil {
		return unsupported("mount a disk", err)
	}
	_ = os.Remove(filepath.Join(d.Dir, "lost+found")) // tests expect an empty directory
	return os.Chmod(d.Dir, 0o700)
}

func (d *Disk) startCleaner() error {
	fsfreeze, err := lookTool("fsfreeze")
	if err != nil {
		return err
	}
	d.cleaner = exec.Command("sh", "-c", cleanerScript, d.Dir, fsfreeze, d.image)
	// The cleaner must survive signals to the test's process group. Its working directory is /, so
	// that it does not prevent an unmount.
	d.cleaner.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	d.cleaner.Dir = "/"
	if d.cleanerStdin, err = d.cleaner.StdinPipe(); err != nil {
		return fmt.Errorf("start disk cleaner: %w", err)
	}
	if err := d.cleaner.Start(); err != nil {
		return fmt.Errorf("start disk cleaner: %w", err)
	}
	return nil
}

// Fill uses up all free space. Any write that needs more space then fails with ENOSPC.
func (d *Disk) Fill() error {
	f, err := os.OpenFile(filepath.Join(d.Dir, fillerName), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("fill a disk: %w", err)
	}
	defer f.Close()
	info, err := os.Stat(d.image)
	if err != nil {
		return fmt.Errorf("fill a disk: %w", err)
	}
	buf := make([]byte, 1<<20)
	for total := int64(0); len(buf) >= 512; {
		n, err := f.Write(buf)
		total += int64(n)
		switch {
		case errors.Is(err, syscall.ENOSPC):
			buf = buf[:len(buf)/2]
		case err != nil:
			return fmt.Errorf("fill a disk: %w", err)
		case total > info.Size(): // never fill the host's disk by mistake
			return errors.Join(errors.New("fill a disk: wrote more than the size of the image"), d.Free())
		}
	}
	// Sync, so that the file system allocates the blocks now rather than later. It does not matter
	// if some of the data does not fit.
	if err := f.Sync(); err != nil && !errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("fill a disk: %w", err)
	}
	return nil
}

// FillInodes uses up all inodes. Files can then be written, but creating one fails with ENOSPC, as on a
// full XFS disk.
func (d *Disk) FillInodes() error {
	dir := filepath.Join(d.Dir, fillerName)
	var stat unix.Statfs_t
	if err := errors.Join(os.Mkdir(dir, 0o700), unix.Statfs(dir, &stat)); err != nil {
		return fmt.Errorf("use up a disk's inodes: %w", err)
	}
	for i := range stat.Ffree {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o600); err != nil {
			return fmt.Errorf("use up a disk's inodes: %w", err)
		}
	}
	return nil
}

// Free undoes Fill or FillInodes. The disk must not be frozen.
func (d *Disk) Free() error {
	dir, err := os.Open(d.Dir)
	if err != nil {
		return fmt.Errorf("free a disk: %w", err)
	}
	defer dir.Close()
	// The space is reusable only after the removal is synced.
	if err := errors.Join(os.RemoveAll(filepath.Join(d.Dir, fillerName)), unix.Syncfs(int(dir.Fd()))); err != nil {
		return fmt.Errorf("free a disk: %w", err)
	}
	return nil
}

// Freeze blocks writes and syncs uninterruptibly until Thaw. Cached reads still work.
func (d *Disk) Freeze() error {
	if err := d.ioctl(fifreeze); err != nil {
		return unsupported("freeze a disk", err)
	}
	return nil
}

// Thaw undoes Freeze. It does nothing if the disk is not frozen.
func (d *Disk) Thaw() error {
	if err := d.ioctl(fithaw); err != nil && !errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("thaw a disk: %w", err)
	}
	return nil
}

// FIFREEZE and FITHAW of linux/fs.h: _IOWR('X', 119 and 120, int).
const (
	fifreeze = 0xc0045877
	fithaw   = 0xc0045878
)

func (d *Disk) ioctl(request uint) error {
	f, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.IoctlSetInt(int(f.Fd()), request, 0)
}

// PowerOff shuts the file system down without flushing its journal. Unsynced data is lost, and all
// further operations fail.
func (d *Disk) PowerOff() error {
	f, err := os.Open(d.Dir)
	if err != nil {
		return fmt.Errorf("power a disk off: %w", err)
	}
	defer f.Close()
	// EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH of linux/ext4.h.
	const shutdown, noLogFlush = 0x8004587d, 2
	if err := unix.IoctlSetPointerInt(int(f.Fd()), shutdown, noLogFlush); err != nil {
		return unsupported("power a disk off", err)
	}
	return nil
}

// PowerOn mounts the disk again. The processes that used it must have exited.
func (d *Disk) PowerOn() error {
	if err := d.unmount(); err != nil {
		return err
	}
	// Another mount namespace may still hold the file system that was shut down, so mount a copy of
	// the image.
	if err := run("cp", "--sparse=always", d.image, d.image+".copy"); err != nil {
		return err
	}
	if err := os.Rename(d.image+".copy", d.image); err != nil {
		return fmt.Errorf("power a disk on: %w", err)
	}
	return d.mount()
}

// Close thaws and unmounts the disk and removes its image. If the disk is still busy after 10 s,
// Close detaches it and returns an error. Close may be called more than once.
func (d *Disk) Close() error {
	if d.closed {
		return d.closeErr
	}
	d.closed = true
	d.closeErr = errors.Join(d.Thaw(), d.unmount(), d.cleanerStdin.Close(), d.cleaner.Wait(), remove(d.image))
	return d.closeErr
}

func (d *Disk) unmount() error {
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(pollInterval) {
		err := unix.Unmount(d.Dir, 0)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EBUSY) || time.Now().After(deadline) {
			return errors.Join(fmt.Errorf("unmount a disk: %w", err), unix.Unmount(d.Dir, unix.MNT_DETACH))
		}
	}
}

// run runs a program, and includes its output in the error if it fails.
func run(name string, args ...string) error {
	path, err := lookTool(name)
	if err != nil {
		return err
	}
	if out, err := exec.Command(path, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// remove removes a file if it exists.
func remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
