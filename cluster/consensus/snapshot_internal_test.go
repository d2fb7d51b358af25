package consensus

import (
	"log/slog"
	"os"
	"testing"

	"github.com/hashicorp/raft"

	"tocsin/store"
)

// fullSink fails like the library's sink when it cannot flush.
type fullSink struct{ raft.SnapshotSink }

func (fullSink) Cancel() error { return store.ErrDiskFull }

func TestSnapshotThatFillsTheDiskIsRemoved(t *testing.T) {
	files, _, err := NewFiles(t.TempDir(), slog.New(slog.DiscardHandler)).openSnapshots()
	if err != nil {
		t.Fatal(err)
	}
	created, err := files.Create(1, 1, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer created.Cancel()
	sink := created.(syncingSink)
	sink.SnapshotSink = fullSink{sink.SnapshotSink}
	err = sink.Cancel()
	if left, _ := os.ReadDir(files.dir); err != nil || len(left) > 0 {
		t.Errorf("after Cancel: files = %v, error = %v; want neither", left, err)
	}
}
