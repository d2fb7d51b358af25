package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"tocsin/store/atomicfile"
)

// OpenRaftDB checks and opens the file of Raft's entries and votes, and creates it if it is missing.
//
// Errors: ErrLocked, ErrDamaged, ErrDiskFull, those of the disk.
func OpenRaftDB(path string, o Options) (*raftboltdb.BoltStore, error) {
	if err := checkRaftDB(path, o); errors.Is(err, fs.ErrNotExist) {
		if err := createRaftDB(path, o); err != nil {
			return nil, fmt.Errorf("create %s: %w", path, classify(err))
		}
	} else if err != nil {
		return nil, err
	}
	return openRaftDB(path, o, false)
}

// ReadRaftDB checks and opens that file, for reading only.
//
// Errors: ErrLocked, ErrDamaged, fs.ErrNotExist, those of the disk.
func ReadRaftDB(path string) (*raftboltdb.BoltStore, error) {
	if err := checkRaftDB(path, Options{}); err != nil {
		return nil, err
	}
	return openRaftDB(path, Options{}, true)
}

// raftBolt leaves out the list of free pages: it is long after a cut, and each commit would write it.
func (o Options) raftBolt(readOnly bool) *bbolt.Options {
	b := o.bolt()
	b.NoFreelistSync, b.ReadOnly = true, readOnly
	b.InitialMmapSize = 0 // no reader stays for long
	return b
}

func openRaftDB(path string, o Options, readOnly bool) (*raftboltdb.BoltStore, error) {
	db, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: o.raftBolt(readOnly), NoSync: o.NoSync, MsgpackUseNewTimeFormat: true})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, classify(err))
	}
	return db, nil
}

// createRaftDB leaves a whole file or none, also if the disk is full.
func createRaftDB(path string, o Options) error {
	draft := path + suffixDraft
	if err := removeIfThere(draft); err != nil {
		return err
	}
	db, err := openRaftDB(draft, o, false)
	if err != nil {
		return errors.Join(err, removeIfThere(draft))
	}
	if err := db.Close(); err != nil {
		return err
	}
	if err := os.Rename(draft, path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// checkRaftDB checks what raft-boltdb takes for granted: the pages, and its two buckets.
func checkRaftDB(path string, o Options) error {
	if info, err := os.Stat(path); err != nil {
		return err
	} else if info.Size() == 0 {
		return fmt.Errorf("open %s: %w", path, damaged("it is empty"))
	}
	b := o.raftBolt(true)
	b.PreLoadFreelist = true // later bbolt would do that on a goroutine of its own, and panic there
	db, err := openChecked(path, b)
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	return errors.Join(db.View(func(tx *bbolt.Tx) error {
		if tx.Bucket([]byte("logs")) == nil || tx.Bucket([]byte("conf")) == nil {
			return fmt.Errorf("open %s: %w", path, damaged("it is no log of Raft"))
		}
		return nil
	}), db.Close())
}
