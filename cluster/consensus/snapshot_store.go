package consensus

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"tocsin/store"
)

// snapshotStore wraps Raft's file snapshot store to detect damage and to sync incrementally.
type snapshotStore struct {
	raft.SnapshotStore
	dir string
	// size is the size in bytes of the newest snapshot. The newest method updates it.
	size atomic.Int64
	// unreadable is signaled when the newest snapshot cannot be read.
	unreadable chan struct{}
}

// raft.FileSnapshotStore writes a snapshot to ID.tmp/state.bin and then renames the directory.
const (
	tempSuffix   = ".tmp"
	snapshotFile = "state.bin"
)

// openSnapshots opens the snapshot store and removes incomplete snapshots left by a crash.
func (f Files) openSnapshots() (_ *snapshotStore, newest raft.SnapshotMeta, err error) {
	s := &snapshotStore{dir: f.snapshotDir(), unreadable: make(chan struct{}, 1)}
	if s.SnapshotStore, err = f.Snapshots(); err != nil {
		return nil, newest, err
	}
	incomplete, _ := fs.Glob(os.DirFS(s.dir), "*"+tempSuffix) // the pattern is valid
	for _, name := range incomplete {
		_ = os.RemoveAll(filepath.Join(s.dir, name)) // a failure costs only space
	}
	newest, err = s.newest()
	return s, newest, err
}

// newest returns the metadata of the newest snapshot, or the zero value if there is none.
func (s *snapshotStore) newest() (meta raft.SnapshotMeta, err error) {
	list, err := s.List()
	if err != nil {
		return meta, fmt.Errorf("list the snapshots: %w", err)
	}
	if len(list) > 0 {
		meta = *list[0]
		s.size.Store(meta.Size)
	}
	return meta, nil
}

// List implements raft.SnapshotStore. The library skips a snapshot with damaged metadata, so a list
// that has become empty indicates damage.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	hadOne := s.size.Load() > 0
	list, err := s.SnapshotStore.List()
	if hadOne && len(list) == 0 {
		wake(s.unreadable)
	}
	return list, err
}

// Open implements raft.SnapshotStore.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if newest, _ := s.newest(); err != nil && newest.ID == id { // an older snapshot may simply have been deleted
		wake(s.unreadable)
	}
	return meta, r, err
}

// Create implements raft.SnapshotStore.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(s.dir, sink.ID()+tempSuffix, snapshotFile)
	return syncingSink{sink, path, &store.SyncingWriter{To: sink, Sync: func() error {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	}}}, nil
}

// syncingSink syncs a snapshot incrementally. Raft would sync all of it at the end.
type syncingSink struct {
	raft.SnapshotSink
	path string // temporary file
	w    io.Writer
}

// Write implements io.Writer.
func (s syncingSink) Write(p []byte) (int, error) { return s.w.Write(p) }

// Cancel frees the space of the incomplete snapshot. On a full disk, the library's Cancel fails and
// leaves the file open and in place.
func (s syncingSink) Cancel() error {
	if s.SnapshotSink.Cancel() == nil {
		return nil
	}
	return errors.Join(os.Truncate(s.path, 0), os.RemoveAll(filepath.Dir(s.path)))
}
