package store

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/tidwall/btree"
	"go.etcd.io/bbolt"
)

// Schema is the version of the state file's layout. A file of a newer one is refused,
// and so is a snapshot of it. When a second one comes, a file must keep the first until
// it holds what the first cannot: in a rolling upgrade, older nodes get snapshots from
// newer ones.
const Schema = 1

// The buckets of the state file. Snapshots name them by their place in this
// list, so it only ever grows at its end.
var stateLayout = layout{
	kind:    "state",
	schema:  Schema,
	buckets: []string{"state", "configs", "silences", "entries", "nodes", "history", "records", "audit"},
}

// bucket is a place in stateLayout's list.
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

// Tx is a transaction on the state. It is valid inside the call that it was passed to, in one
// goroutine. Records that it returns are copies. Nothing may be written inside a loop over records.
type Tx struct {
	file     *bbolt.Tx // only reads
	unsynced *btree.BTreeG[*change]
	writable bool

	checksumDelta uint64
}

func (t *Tx) put(b bucket, key, value []byte) error {
	// A record that the file refuses would make every Sync fail.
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

// ascend yields the keys and values of a bucket, lowest first.
func (t *Tx) ascend(b bucket) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		c := b.in(t.file).Cursor()
		w := walk{order: 1, next: c.Next, changes: t.unsynced.Ascend}
		w.key, w.value = c.First()
		w.run(&change{bucket: b}, yield)
	}
}

// descend yields the records whose keys are numbers below before, highest first; 0 = all.
func (t *Tx) descend(b bucket, before uint64) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		from, c := number(before-1), b.in(t.file).Cursor()
		w := walk{order: -1, next: c.Prev, changes: t.unsynced.Descend}
		if w.key, w.value = c.Seek(from); w.key == nil {
			w.key, w.value = c.Last()
		} else if !bytes.Equal(w.key, from) {
			w.key, w.value = c.Prev()
		}
		w.run(&change{bucket: b, key: from}, yield)
	}
}

// walk merges the file's records with the unsynced changes.
type walk struct {
	order      int    // 1: up, -1: down
	key, value []byte // the file's next record; key is nil after the last
	next       func() (k, v []byte)
	changes    func(from *change, each func(*change) bool)
}

func (w *walk) run(from *change, yield func(k, v []byte) bool) {
	more := true
	w.changes(from, func(c *change) bool {
		if c.bucket != from.bucket {
			return false
		}
		more = w.fileUpTo(c.key, yield) && (c.deleted || yield(c.key, c.value))
		return more
	})
	for ; more && w.key != nil; w.key, w.value = w.next() {
		more = yield(w.key, w.value)
	}
}

// fileUpTo yields the file's records before key, and skips that of key.
func (w *walk) fileUpTo(key []byte, yield func(k, v []byte) bool) (more bool) {
	for ; w.key != nil && bytes.Compare(w.key, key) != w.order; w.key, w.value = w.next() {
		if !bytes.Equal(w.key, key) && !yield(w.key, w.value) {
			return false
		}
	}
	return true
}
