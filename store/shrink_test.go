package store_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"pgregory.net/rapid"

	"tocsin/fsm/model"
	"tocsin/store"
)

func sizeOf(t rapid.TB, path string) int64 {
	t.Helper()
	info, err := os.Stat(path)
	noError(t, err)
	return info.Size()
}

func TestStateFileShrinks(t *testing.T) {
	t.Parallel()
	s := openState(t, statePath(t), noSync)
	populate(t, s, "c1", 7, 10)
	update(t, s, func(tx *store.Tx) error { return tx.PutConfig(&model.ConfigVersion{Rev: 3, YAML: make([]byte, 5<<20)}) })
	snap, err := s.Snapshot()
	noError(t, err)
	update(t, s, func(tx *store.Tx) error { return tx.DeleteConfig(3) })
	noError(t, s.Update(func(tx *store.Tx) error { return tx.PutEntry(entry(11)) }))
	before, large := dump(t, s), sizeOf(t, s.Path())
	s.Shrink()
	if n, err := snap.WriteTo(io.Discard); err != nil || n < 5<<20 {
		t.Errorf("WriteTo of a snapshot taken before Shrink = %d, %v; want over 5 MiB", n, err)
	}
	noError(t, snap.Release())
	s.Shrink()
	if small := sizeOf(t, s.Path()); large < 5<<20 || small > 1<<20 {
		t.Errorf("file shrank from %d to %d bytes, want from over 5 MiB to under 1 MiB", large, small)
	}
	noError(t, s.Close())
	checkNoLeftoverFiles(t, s.Path())
	if !bytes.Equal(dump(t, openState(t, s.Path(), noSync)), before) {
		t.Error("Shrink changed the state")
	}
}

func TestLocalFileShrinks(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "local.db")
	l := openLocal(t, path, time.Now())
	l.Journal.PutWrite("large", make([]byte, 5<<20))
	l.Journal.PutWrite("small", []byte("kept"))
	noError(t, l.Journal.Sync(t.Context()))
	large := sizeOf(t, path)
	l.Journal.DropWrite("large")
	noError(t, l.Journal.Sync(t.Context()))
	writes, err := l.Journal.Writes()
	if small := sizeOf(t, path); large < 5<<20 || small > 1<<20 || fmt.Sprintf("%s", writes) != "[kept]" {
		t.Errorf("file shrank from %d to %d bytes and has %d records (error: %v), want from over 5 MiB to under 1 MiB and one record", large, small, len(writes), err)
	}
}
