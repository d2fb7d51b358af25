package store

import (
	"errors"
	"io/fs"
	"os"
	"sync"

	"go.etcd.io/bbolt"
)

// boltFile is an open bbolt file whose transactions pass a pageGuard.
type boltFile struct {
	db    *bbolt.DB
	file  *os.File
	pages *pageGuard

	mu sync.Mutex // guards pinned
	// pinned holds the transactions of snapshots, which last as long as their recipient takes.
	pinned map[*bbolt.Tx]bool
}

// keepFile returns options that store the file that they open in *file. On SMB, bbolt's lock shuts out
// any other descriptor.
func (o Options) keepFile(file **os.File) Options {
	open := o.boltOptions().OpenFile
	o.OpenFile = func(name string, flag int, perm fs.FileMode) (_ *os.File, err error) {
		*file, err = open(name, flag, perm)
		return *file, err
	}
	return o
}

func newBoltFile(db *bbolt.DB, file *os.File) *boltFile {
	f := &boltFile{db: db, file: file, pages: newPageGuard(file), pinned: make(map[*bbolt.Tx]bool)}
	f.measure()
	return f
}

// measure tells the guard the allocated size. It must follow a write at once, because it is not guarded.
func (f *boltFile) measure() {
	_ = f.db.View(func(tx *bbolt.Tx) error {
		f.pages.resize(tx.Size())
		return nil
	})
}

func (f *boltFile) update(fn func(*bbolt.Tx) error) error {
	if err := f.pages.await(forWriter); err != nil {
		return err
	}
	if err := f.db.Update(fn); err != nil {
		return err
	}
	f.measure()
	return nil
}

// isAt reports whether path names this file.
func (f *boltFile) isAt(path string) (bool, error) {
	own, err := f.file.Stat()
	if err != nil {
		return false, err
	}
	named, err := os.Stat(path)
	return err == nil && os.SameFile(own, named), err
}

func (f *boltFile) pin(tx *bbolt.Tx) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pinned[tx] = true
}

// unpin ends tx, unless closing the file has done that.
func (f *boltFile) unpin(tx *bbolt.Tx) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.pinned[tx] {
		return nil
	}
	delete(f.pinned, tx)
	return tx.Rollback()
}

func (f *boltFile) isPinned() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.pinned) > 0
}

// close ends the pinned transactions, and closes the file. No goroutine may be reading it.
func (f *boltFile) close() (err error) {
	f.mu.Lock()
	for tx := range f.pinned {
		err = errors.Join(err, tx.Rollback())
	}
	clear(f.pinned)
	f.mu.Unlock()
	f.pages.close()
	return errors.Join(err, f.db.Close())
}
