package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"tocsin/store"
)

// raftModel is a RaftLog beside a map that says what it must have.
type raftModel struct {
	path      string
	log       *store.RaftLog
	entries   map[uint64]string
	vote      string
	committed uint64
	// file is the one that was opened last.
	file *os.File
}

const highestIndex = 12

var someIndex = rapid.Uint64Range(1, highestIndex)

func (m *raftModel) Open(t *rapid.T) {
	if m.log != nil {
		_ = m.log.Close()
	}
	var err error
	m.log, err = store.OpenRaftLog(m.path, store.Options{NoSync: true, OpenFile: func(name string, flag int, perm os.FileMode) (f *os.File, err error) {
		m.file, err = os.OpenFile(name, flag, perm)
		return m.file, err
	}})
	noError(t, err)
}

// draw makes entries that follow the log, replace its end, or leave a gap.
func (m *raftModel) draw(t *rapid.T) (entries []store.Record) {
	_, last := m.log.Bounds()
	from := rapid.OneOf(rapid.Just(last+1), someIndex).Draw(t, "from")
	for i, b := range rapid.SliceOfN(rapid.ByteMin(1), 1, 4).Draw(t, "bodies") {
		entries = append(entries, store.Record{Key: from + uint64(i), Body: []byte{b}})
	}
	return entries
}

func (m *raftModel) apply(entries ...store.Record) {
	for _, e := range entries {
		gap := m.entries[e.Key-1] == ""
		maps.DeleteFunc(m.entries, func(i uint64, _ string) bool { return gap || i > e.Key })
		m.entries[e.Key] = string(e.Body)
	}
}

func (m *raftModel) Append(t *rapid.T) {
	entries := m.draw(t)
	noError(t, m.log.Append(entries...))
	m.apply(entries...)
}

func (m *raftModel) DropFrom(t *rapid.T) {
	from := someIndex.Draw(t, "from")
	noError(t, m.log.DropFrom(from))
	maps.DeleteFunc(m.entries, func(i uint64, _ string) bool { return i >= from })
}

func (m *raftModel) DropBefore(t *rapid.T) {
	keep := someIndex.Draw(t, "keep")
	noError(t, m.log.DropBefore(keep))
	maps.DeleteFunc(m.entries, func(i uint64, _ string) bool { return i < keep })
}

func (m *raftModel) Vote(t *rapid.T) {
	m.vote = rapid.StringN(0, 3, -1).Draw(t, "vote")
	noError(t, errors.Join(m.log.SetValue("vote", []byte(m.vote)), m.log.SetValue("other", nil)))
}

func (m *raftModel) Commit(t *rapid.T) {
	index := someIndex.Draw(t, "index")
	noError(t, m.log.SetCommitted(index))
	m.committed = max(m.committed, index)
}

func (m *raftModel) Fail(t *rapid.T) {
	noError(t, m.file.Close())
	if m.log.Append(m.draw(t)...) == nil || m.log.SetValue("vote", []byte("lost")) == nil {
		t.Fatal("a write that failed returns no error")
	}
	m.Open(t)
}

// PowerCut spoils one entry of an append whose sync has not ended. Those after it are in the file,
// and must never count.
func (m *raftModel) PowerCut(t *rapid.T) {
	const head, entrySize = 28, 17
	before, err := os.ReadFile(m.path)
	noError(t, err)
	entries := m.draw(t)
	noError(t, m.log.Append(entries...))
	after, err := os.ReadFile(m.path)
	noError(t, err)
	copy(after, before[:head])
	tail := after[len(bytes.TrimRight(after, "\x00"))-len(entries)*entrySize:]
	bad := rapid.IntRange(0, len(entries)*entrySize-1).Draw(t, "bad byte")
	tail[bad]++
	noError(t, os.WriteFile(m.path, after, 0o600))
	m.apply(entries[:bad/entrySize]...)
	m.Open(t)
}

func (m *raftModel) Check(t *rapid.T) {
	got := map[uint64]string{}
	first, last := m.log.Bounds()
	for i := range max(last, highestIndex) + 2 {
		b, err := m.log.Entry(i)
		if i >= max(first, 1) && i <= last {
			noError(t, err)
			got[i] = string(b)
		} else if !errors.Is(err, store.ErrNoEntry) {
			t.Fatalf("entry %d of %d to %d: %v", i, first, last, err)
		}
	}
	values, err := m.log.Values()
	noError(t, err)
	if !maps.Equal(got, m.entries) || string(values["vote"]) != m.vote || m.log.Committed() != m.committed {
		t.Fatalf("entries %v, values %q, committed %d; want %+v", got, values, m.log.Committed(), m)
	}
}

func TestRaftLogAgainstAMap(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		m := &raftModel{path: filepath.Join(t.TempDir(), "raft.wal"), entries: map[uint64]string{}}
		m.Open(rt)
		defer func() { _ = m.log.Close() }()
		rt.Repeat(rapid.StateMachineActions(m))
	})
}

// What is written while the log is copied is in the new file, and that is smaller.
func TestRaftLogShrinksDuringWrites(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "raft.wal")
	var l *store.RaftLog
	l, err := store.OpenRaftLog(path, store.Options{OpenFile: func(name string, flag int, perm os.FileMode) (*os.File, error) {
		if l != nil {
			noError(t, errors.Join(l.Append(store.Record{Key: 3, Body: []byte("new")}), l.SetValue("vote", []byte("n2")), l.SetCommitted(3)))
		}
		return os.OpenFile(name, flag, perm)
	}})
	noError(t, err)
	noError(t, l.Append(store.Record{Key: 1, Body: make([]byte, 1<<20)}, store.Record{Key: 2, Body: []byte("kept")}, store.Record{Key: 3, Body: []byte("old")}))
	if all, some, none := l.Tail(l.Size()), l.Tail(1<<20), l.Tail(0); all != 1 || some != 2 || none != 4 {
		t.Errorf("the tails begin at %d, %d and %d", all, some, none)
	}
	noError(t, l.DropBefore(2))
	again, err := store.ReadRaftLog(path)
	noError(t, err)
	for _, l := range []*store.RaftLog{l, again} {
		first, last := l.Bounds()
		second, _ := l.Entry(2)
		third, _ := l.Entry(3)
		values, _ := l.Values()
		if got := fmt.Sprintf("%d-%d %s %s %s %d", first, last, second, third, values["vote"], l.Committed()); got != "2-3 kept new n2 3" {
			t.Errorf("the log has %s", got)
		}
		noError(t, l.Close())
	}
	if only(t, path); sizeOf(t, path) > 64<<10 {
		t.Errorf("the file has %d bytes", sizeOf(t, path))
	}
}
