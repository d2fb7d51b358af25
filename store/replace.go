package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"tocsin/store/atomicfile"
)

// copyBatchBytes is the amount of data to write per transaction when copying a database.
const copyBatchBytes = 8 << 20

// errPinned reports that a file was not replaced, because a snapshot is reading it.
var errPinned = errors.New("a snapshot is reading the file")

// replace builds a draft with the fill callback, and renames it into place. On error, the old file
// remains in use. The caller must hold d.writeMu.
//
// SMB cannot rename over an open file, so the old file is closed first, which ends its snapshots. If
// spareSnapshots is set, replace returns errPinned instead.
func (d *database) replace(spareSnapshots bool, fill func(*boltFile) error) error {
	path := d.path + suffixDraft
	if err := removeIfExists(path); err != nil {
		return err
	}
	var file *os.File
	db, err := bbolt.Open(path, fileMode, d.o.keepFile(&file).boltOptions())
	if err != nil {
		return errors.Join(classify(err), removeIfExists(path))
	}
	draft := newBoltFile(db, file)
	err = fill(draft)
	if err == nil {
		draft.measure()
		err = d.swap(draft, spareSnapshots)
	}
	if err != nil {
		return errors.Join(classify(err), draft.close(), removeIfExists(path))
	}
	if err := atomicfile.SyncDir(filepath.Dir(d.path)); err != nil {
		d.o.logger().Warn("Failed to sync a replaced file; a power failure may bring back the old one", "file", d.path, "err", err)
	}
	return nil
}

// swap makes draft the live file. A single rename does that, so a crash leaves either the old file or
// the new one. The draft stays locked throughout; see checkNotBeingReplaced.
func (d *database) swap(draft *boltFile, spareSnapshots bool) error {
	d.readMu.Lock()
	defer d.readMu.Unlock()
	old := d.live.Load()
	if spareSnapshots && old.isPinned() {
		return errPinned
	}
	_ = old.close() // its writes have been synced
	if err := d.rename(d.path+suffixDraft, d.path); err != nil {
		// NFS may report an error although it has renamed the file.
		if isRenamed, _ := draft.isAt(d.path); !isRenamed {
			return errors.Join(err, d.reopen())
		}
	}
	d.live.Store(draft)
	return nil
}

// reopen returns to the old file after a failed rename. If that fails too, d stays closed.
func (d *database) reopen() error {
	var f *boltFile
	_, err := os.Stat(d.path) // an empty file must not take the place of a missing one
	if err == nil {
		f, err = openFile(d.path, d.o, d.layout)
	}
	d.live.Store(f)
	if err != nil {
		return fmt.Errorf("return to the old file: %w; repair the disk, and restart the node", err)
	}
	return nil
}

// checkNotBeingReplaced returns ErrLocked if f could be locked only because another process has closed
// it in swap. That process either still has a locked draft, or has renamed it over f since.
func (d *database) checkNotBeingReplaced(f *boltFile) error {
	draft, err := os.Open(d.path + suffixDraft)
	if err == nil {
		err = errors.Join(lockFile(draft, 0), draft.Close())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	isCurrent, err := f.isAt(d.path)
	if err == nil && !isCurrent {
		return ErrLocked
	}
	return err
}
