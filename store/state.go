package store

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/tidwall/btree"
	"go.etcd.io/bbolt"
)

// State is the replicated state: a file, and in memory the changes that the file does not have
// yet. Readers see both as one. The file always has the state after some Update, so whoever has
// the later ones in a log can make them again after a crash.
//
// Its methods may be called from any goroutine. Locks: db.write before updating.
type State struct {
	db *database

	// updating is held to replace unsynced. A tree that is stored there never changes.
	updating sync.Mutex
	unsynced atomic.Pointer[btree.BTreeG[*change]]
}

// change is the newest value of a record that is not synced.
type change struct {
	bucket     bucket
	key, value []byte
	deleted    bool
}

// maxUnsynced bounds the changes in memory. An Update that finds as many syncs first.
const maxUnsynced = 1 << 16

func newUnsynced() *btree.BTreeG[*change] {
	return btree.NewBTreeGOptions(func(a, b *change) bool {
		return a.bucket < b.bucket || a.bucket == b.bucket && bytes.Compare(a.key, b.key) < 0
	}, btree.Options{NoLocks: true, Degree: 8}) // small nodes: each Update copies some
}

// OpenState opens the state file at path and creates it, with its folder, if
// it is missing. Everything in the file is checked.
//
// Errors: ErrLocked, ErrDamaged, ErrNewerSchema, ErrDiskFull.
func OpenState(path string, o Options) (*State, error) {
	db, err := openDatabase(path, o, stateLayout)
	if err != nil {
		return nil, err
	}
	s := &State{db: db}
	s.unsynced.Store(newUnsynced())
	return s, nil
}

// Path is where the file is.
func (s *State) Path() string { return s.db.path }

// Update runs fn in the one write transaction. If fn returns nil, readers see all that it wrote,
// and the next Sync brings it to the disk. On an error nothing that fn wrote is in effect.
//
// Errors: that of fn, those of Sync.
func (s *State) Update(fn func(*Tx) error) error {
	if s.unsynced.Load().Len() >= maxUnsynced {
		if err := s.Sync(); err != nil {
			return err
		}
	}
	s.updating.Lock()
	defer s.updating.Unlock()
	return s.View(func(tx *Tx) error {
		tx.unsynced, tx.writable = tx.unsynced.Copy(), true
		err := fn(tx)
		if err == nil {
			s.unsynced.Store(tx.unsynced)
		}
		return err
	})
}

// View runs fn in a read transaction.
//
// Errors: that of fn, ErrClosed.
func (s *State) View(fn func(*Tx) error) error {
	tx, end, err := s.begin()
	if err != nil {
		return err
	}
	defer end()
	return fn(tx)
}

// begin holds the state as it is, until end is called.
func (s *State) begin() (_ *Tx, end func() error, err error) {
	for {
		// If the changes are the same before and after, the file has nothing newer than they are.
		unsynced := s.unsynced.Load()
		h, err := s.db.acquire()
		if err != nil {
			return nil, nil, err
		}
		tx, err := h.db.Begin(false)
		if err != nil {
			return nil, nil, errors.Join(classify(err), s.db.release(h))
		}
		end = func() error { return errors.Join(tx.Rollback(), s.db.release(h)) }
		if s.unsynced.Load() == unsynced {
			return &Tx{file: tx, unsynced: unsynced}, end, nil
		}
		_ = end()
	}
}

// Sync writes all updates so far to the file, in one transaction. Updates and readers go on
// meanwhile. After a failure the changes stay in memory, for the next Sync.
//
// Errors: ErrDiskFull, ErrClosed, those of the disk.
func (s *State) Sync() error {
	if s.unsynced.Load().Len() == 0 {
		return nil // without waiting for a restore
	}
	s.db.write.Lock()
	defer s.db.write.Unlock()
	written := s.unsynced.Load()
	if err := s.commit(written); err != nil {
		return fmt.Errorf("write %s: %w", s.db.path, err)
	}
	s.updating.Lock()
	defer s.updating.Unlock()
	rest := newUnsynced()
	if now := s.unsynced.Load(); now != written {
		var hint btree.PathHint
		for c := range now.Scan {
			if was, _ := written.GetHint(c, &hint); was != c {
				rest.Load(c)
			}
		}
	}
	s.unsynced.Store(rest)
	return nil
}

// commit writes changes to the file. The caller holds db.write.
func (s *State) commit(changes *btree.BTreeG[*change]) error {
	if changes.Len() == 0 {
		return nil
	}
	return classify(s.db.use(func(db *bbolt.DB) error {
		return db.Update(func(tx *bbolt.Tx) (err error) {
			// Rows only come at the end, so their pages need no room.
			bucketHistory.in(tx).FillPercent, bucketAudit.in(tx).FillPercent = 1, 1
			changes.Scan(func(c *change) bool {
				if b := c.bucket.in(tx); c.deleted {
					err = b.Delete(c.key)
				} else {
					err = b.Put(c.key, c.value)
				}
				return err == nil
			})
			return err
		})
	}))
}

// Shrink gives the file's space back if three quarters of it are free. Sync waits meanwhile.
// A failure is logged.
func (s *State) Shrink() { s.db.shrink() }

// Size is how many bytes the file has, and how many of them hold nothing.
func (s *State) Size() (bytes, free int64, err error) { return s.db.size() }

// Close syncs and closes the file, at once or when the last snapshot is released. Closing
// twice does nothing.
func (s *State) Close() error {
	err := s.Sync()
	if errors.Is(err, ErrClosed) {
		return nil
	}
	return errors.Join(err, s.db.close())
}
