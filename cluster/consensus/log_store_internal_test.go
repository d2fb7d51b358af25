package consensus

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"tocsin/store"
)

// The log holds entries 5 to 8, all of term 2.
func TestAlignWithSnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		index, term, first, last uint64
		damaged                  bool
	}{
		"log has the snapshot's entry":     {index: 6, term: 2, first: 5, last: 8},
		"log has an entry of another term": {index: 6, term: 3, first: 6, last: 6},
		"log ends before the snapshot":     {index: 9, term: 2, first: 9, last: 9},
		"log begins after the snapshot":    {index: 4, term: 2, first: 4, last: 8},
		"snapshot's entry is damaged":      {index: 6, term: 2, first: 5, last: 8, damaged: true},
	} {
		log, err := NewFiles(t.TempDir(), slog.New(slog.DiscardHandler)).OpenLog()
		for i := uint64(5); i <= 8 && err == nil; i++ {
			err = log.StoreLog(&raft.Log{Index: i, Term: 2})
		}
		if c.damaged && err == nil {
			err = log.Write(func(db *raftboltdb.BoltStore) error { return db.StoreLog(&raft.Log{Index: c.index, Term: 2}) }) // without a checksum
		}
		if err != nil {
			t.Fatal(err)
		}
		_, err = alignWithSnapshot(log, c.index, c.term)
		first, last, _ := indexRange(log)
		if first != c.first || last != c.last || errors.Is(err, store.ErrDamaged) != c.damaged || hasEntry(log, c.index, c.term) == c.damaged {
			t.Errorf("%s: the log has %d to %d, want %d to %d (error: %v) (has the entry: %t, want damage: %t)", name, first, last, c.first, c.last, err, hasEntry(log, c.index, c.term), c.damaged)
		}
		_ = log.Close()
	}
}
