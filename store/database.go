package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"go.etcd.io/bbolt"
)

// database is a bbolt file that another can replace while it is being read: after a restore, or
// to give space back.
type database struct {
	path   string
	o      Options
	layout layout

	// write is held to change or replace the file. It comes before all other locks.
	write sync.Mutex
	// noShrinkBefore is set when a copy has failed. Guarded by write.
	noShrinkBefore time.Time

	mu   sync.Mutex
	live *handle // guarded by mu; nil once closed
}

// handle is one open file. Its last user closes it.
type handle struct {
	db   *bbolt.DB
	uses int // guarded by database.mu; the database itself is one
}

const (
	// suffixPrevious names the old file between the two renames of a replacement.
	suffixPrevious = ".previous"
	// copyBatch is how many bytes of records one transaction of a copy holds.
	copyBatch = 8 << 20
	// A file shrinks if minFree bytes and three quarters of it are free.
	minFree     = 4 << 20
	shrinkRetry = 10 * time.Minute
)

// openDatabase opens or creates a file, and undoes a replacement that a crash interrupted.
func openDatabase(path string, o Options, l layout) (*database, error) {
	if err := undoSwap(path); err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	db, err := openFile(path, o, l)
	if err != nil {
		return nil, err
	}
	// Only now, with the lock: they may be another process's.
	if err := errors.Join(removeIfThere(path+suffixPrevious), removeIfThere(path+suffixDraft)); err != nil {
		return nil, fmt.Errorf("open %s: %w", path, errors.Join(err, db.Close()))
	}
	return &database{path: path, o: o, layout: l, live: &handle{db: db, uses: 1}}, nil
}

// undoSwap puts the old file back if a crash came between the two renames of swap.
func undoSwap(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch err := os.Rename(path+suffixPrevious, path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	return syncFolder(path)
}

func (d *database) acquire() (*handle, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.live == nil {
		return nil, ErrClosed
	}
	d.live.uses++
	return d.live, nil
}

func (d *database) release(h *handle) error {
	d.mu.Lock()
	h.uses--
	last := h.uses == 0
	d.mu.Unlock()
	if !last {
		return nil
	}
	return h.db.Close()
}

// use keeps the live file open while fn runs.
func (d *database) use(fn func(*bbolt.DB) error) error {
	h, err := d.acquire()
	if err != nil {
		return err
	}
	defer d.release(h)
	return fn(h.db)
}

func (d *database) view(fn func(*bbolt.Tx) error) error {
	return d.use(func(db *bbolt.DB) error { return db.View(fn) })
}

func (d *database) update(fn func(*bbolt.Tx) error) error {
	d.write.Lock()
	defer d.write.Unlock()
	return d.use(func(db *bbolt.DB) error { return db.Update(fn) })
}

// size is how many bytes the file's pages have, and how many of them hold nothing.
func (d *database) size() (bytes, free int64, err error) {
	err = d.view(func(tx *bbolt.Tx) error {
		bytes, free = tx.Size(), int64(tx.DB().Stats().FreeAlloc)
		return nil
	})
	return bytes, free, err
}

// shrink replaces a file that is mostly free pages by a copy without them: bbolt itself never
// gives space back. A failure costs only space, so it is logged.
func (d *database) shrink() {
	d.write.Lock()
	defer d.write.Unlock()
	size, free, err := d.size()
	if err != nil || free < max(minFree, size/4*3) || time.Now().Before(d.noShrinkBefore) {
		return
	}
	err = d.replace(func(to *bbolt.DB) error {
		return d.use(func(from *bbolt.DB) error { return bbolt.Compact(to, from, copyBatch) })
	})
	if err != nil {
		d.noShrinkBefore = time.Now().Add(shrinkRetry)
		d.o.logger().Warn("a file could not be made smaller", "file", d.path, "err", err, "retry_in", shrinkRetry)
	}
}

// replace has fill write a new file, and puts that in place. Whatever fails, the old file stays.
// The caller holds write.
func (d *database) replace(fill func(*bbolt.DB) error) error {
	draft := d.path + suffixDraft
	if err := removeIfThere(draft); err != nil {
		return err
	}
	// One sync at the end is enough for a file that nobody relies on before.
	o := d.o
	o.NoSync = true
	db, err := bbolt.Open(draft, fileMode, o.bolt())
	if err == nil {
		if err = fill(db); err == nil && !d.o.NoSync {
			err = db.Sync()
		}
		err = errors.Join(err, db.Close())
	}
	if err != nil {
		return errors.Join(classify(err), removeIfThere(draft))
	}
	return d.swap(draft)
}

// swap puts the file draft in the place of the live one. The old one stays open
// for those who still read it.
func (d *database) swap(draft string) error {
	previous := d.path + suffixPrevious
	if err := os.Rename(d.path, previous); err != nil {
		return errors.Join(err, removeIfThere(draft))
	}
	undo := func(err error) error {
		return errors.Join(err, os.Rename(previous, d.path), syncFolder(d.path), removeIfThere(draft))
	}
	if err := os.Rename(draft, d.path); err != nil {
		return undo(err)
	}
	if err := syncFolder(d.path); err != nil {
		return undo(err)
	}
	db, err := openFile(d.path, d.o, d.layout)
	if err != nil {
		return undo(err)
	}
	d.mu.Lock()
	old := d.live
	d.live = &handle{db: db, uses: 1}
	d.mu.Unlock()
	// The new file is in place: the old one only takes space.
	if err := errors.Join(d.release(old), removeIfThere(previous)); err != nil {
		d.o.logger().Warn("could not clear away a file that was replaced", "file", previous, "err", err)
	}
	return nil
}

func removeIfThere(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// close closes the file, at once or after its last reader. Closing twice does nothing.
func (d *database) close() error {
	d.write.Lock()
	defer d.write.Unlock()
	d.mu.Lock()
	h := d.live
	d.live = nil
	d.mu.Unlock()
	if h == nil {
		return nil
	}
	if err := d.release(h); err != nil {
		return fmt.Errorf("close %s: %w", d.path, err)
	}
	return nil
}
