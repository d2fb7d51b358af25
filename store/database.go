package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"tocsin/store/atomicfile"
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
	// copyBatch is how many bytes of records one transaction of a copy holds.
	copyBatch = 8 << 20
	// A file shrinks if minFree bytes and three quarters of it are free.
	minFree     = 4 << 20
	shrinkRetry = 10 * time.Minute
)

// openDatabase opens or creates a file, and removes a draft that a crash has left.
func openDatabase(path string, o Options, l layout) (*database, error) {
	db, err := openFile(path, o, l)
	if err != nil {
		return nil, err
	}
	// Only now, with the lock: it may be another process's.
	if err := removeIfThere(path + suffixDraft); err != nil {
		return nil, fmt.Errorf("open %s: %w", path, errors.Join(err, db.Close()))
	}
	return &database{path: path, o: o, layout: l, live: &handle{db: db, uses: 1}}, nil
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
	db, err := bbolt.Open(draft, fileMode, d.o.bolt())
	if err != nil {
		return errors.Join(classify(err), removeIfThere(draft))
	}
	// The draft stays open, so the path never names a file without a lock.
	if err = fill(db); err == nil {
		err = os.Rename(draft, d.path)
	}
	if err != nil {
		return errors.Join(classify(err), db.Close(), removeIfThere(draft))
	}
	d.mu.Lock()
	old := d.live
	d.live = &handle{db: db, uses: 1}
	d.mu.Unlock()
	if err := errors.Join(atomicfile.SyncDir(filepath.Dir(d.path)), d.release(old)); err != nil {
		d.o.logger().Warn("a file was replaced, but a power cut may bring the old one back", "file", d.path, "err", err)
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
