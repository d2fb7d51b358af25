package store

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"time"

	"github.com/tidwall/btree"
	"go.etcd.io/bbolt"
)

// Schema is the version of the state file's layout. Files and snapshots with a newer version are
// rejected.
//
// During a rolling upgrade, older nodes receive snapshots from newer nodes. So if version 2 is ever
// added, a file must stay at version 1 until it holds data that needs version 2.
const Schema = 1

// stateLayout lists the buckets of the state file. Snapshots refer to them by index, so new ones
// must be appended.
var stateLayout = layout{
	kind:    "state",
	schema:  Schema,
	buckets: []string{"state", "configs", "silences", "entries", "nodes", "history", "records", "audit"},
}

// bucket is an index into stateLayout.buckets.
type bucket uint8

const (
	bucketState bucket = iota
	bucketConfigs
	bucketSilences
	bucketEntries
	bucketNodes
	bucketHistory
	bucketRecords
	bucketAudit
)

var keyState = []byte("state")

func (b bucket) name() []byte { return []byte(stateLayout.buckets[b]) }

func (b bucket) in(tx *bbolt.Tx) *bbolt.Bucket { return tx.Bucket(b.name()) }

// Tx is a transaction on the state. It is valid only inside the callback that received it, and is
// not safe for concurrent use. The records that it returns are copies. Do not write to a Tx while
// iterating over its records.
type Tx struct {
	file     *bbolt.Tx // always read-only
	unsynced *btree.BTreeG[*change]
	writable bool

	checksumDelta uint64

	// A long iteration consults pages again, unless it is nil. If that fails, the iteration ends
	// early, and err fails the transaction.
	pages     *pageGuard
	policy    waitPolicy
	checkedAt time.Time
	err       error
}

// recheckInterval is how often an iteration consults the guard.
const recheckInterval = 5 * time.Millisecond

// run calls fn, and returns the first error of the transaction.
func (t *Tx) run(fn func(*Tx) error) error {
	err := fn(t)
	return cmp.Or(t.err, err)
}

// guarded wraps a step of a cursor, so that a hang stops a long iteration in a system call.
func (t *Tx) guarded(step func() (k, v []byte)) func() (k, v []byte) {
	return func() (k, v []byte) {
		if t.pages != nil && t.err == nil && time.Since(t.checkedAt) >= recheckInterval {
			t.err, t.checkedAt = t.pages.await(t.policy), time.Now()
		}
		if t.err != nil {
			return nil, nil
		}
		return step()
	}
}

func (t *Tx) put(b bucket, key, value []byte) error {
	// Reject an invalid key now. Once among the unsynced changes, it would make every Sync fail.
	if len(key) == 0 || len(key) > bbolt.MaxKeySize {
		return fmt.Errorf("write to %s: a key of %d bytes is not allowed", b.name(), len(key))
	}
	return t.set(&change{bucket: b, key: key, value: value})
}

func (t *Tx) delete(b bucket, key []byte) error {
	return t.set(&change{bucket: b, key: key, deleted: true})
}

func (t *Tx) set(c *change) error {
	if !t.writable {
		return fmt.Errorf("write to %s: the transaction is read-only", c.bucket.name())
	}
	var old []byte
	if prev, replaced := t.unsynced.Set(c); replaced {
		old = prev.value
	} else {
		old = c.bucket.in(t.file).Get(c.key)
	}
	t.checksumDelta += hashRecord(c.bucket, c.key, c.value) - hashRecord(c.bucket, c.key, old)
	return nil
}

func (t *Tx) get(b bucket, key []byte) []byte {
	if c, ok := t.unsynced.Get(&change{bucket: b, key: key}); ok {
		return c.value
	}
	return b.in(t.file).Get(key)
}

// ascend yields the keys and values of a bucket in ascending order.
func (t *Tx) ascend(b bucket) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		c := b.in(t.file).Cursor()
		w := mergeCursor{order: 1, next: t.guarded(c.Next), changes: t.unsynced.Ascend}
		w.key, w.value = t.guarded(c.First)()
		w.run(&change{bucket: b}, yield)
	}
}

// descend yields the records of a bucket with numeric keys, in descending order. A nonzero
// beforeKey selects only the records with a lower key.
func (t *Tx) descend(b bucket, beforeKey uint64) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		from, c := encodeUint64(beforeKey-1), b.in(t.file).Cursor()
		w := mergeCursor{order: -1, next: t.guarded(c.Prev), changes: t.unsynced.Descend}
		w.key, w.value = c.Seek(from)
		if w.key == nil {
			w.key, w.value = c.Last()
		} else if !bytes.Equal(w.key, from) {
			w.key, w.value = c.Prev()
		}
		w.run(&change{bucket: b, key: from}, yield)
	}
}

// mergeCursor merges the file's records with the unsynced changes.
type mergeCursor struct {
	order      int    // 1 for ascending, -1 for descending
	key, value []byte // the file's next record; key is nil after the last
	next       func() (k, v []byte)
	changes    func(from *change, each func(*change) bool)
}

func (w *mergeCursor) run(from *change, yield func(k, v []byte) bool) {
	more := true
	w.changes(from, func(c *change) bool {
		if c.bucket != from.bucket {
			return false
		}
		more = w.fileUpTo(c.key, yield) && (c.deleted || yield(c.key, c.value))
		return more
	})
	for more && w.key != nil {
		if !yield(w.key, w.value) {
			return
		}
		w.key, w.value = w.next()
	}
}

// fileUpTo yields the file's records that precede the given key. It skips the record with that key,
// because an unsynced change replaces it.
func (w *mergeCursor) fileUpTo(key []byte, yield func(k, v []byte) bool) (more bool) {
	for ; w.key != nil && bytes.Compare(w.key, key) != w.order; w.key, w.value = w.next() {
		if !bytes.Equal(w.key, key) && !yield(w.key, w.value) {
			return false
		}
	}
	return true
}
