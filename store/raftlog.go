package store

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
)

// ErrNoEntry says that the log has no entry of that index.
var ErrNoEntry = errors.New("the log has no such entry")

// RaftLog is the append-only file of Raft's entries and votes. A write costs one sync.
//
// The key of a record is an index. It drops the entries from that index on, and its body, if it
// has one, is the new entry. An entry that leaves a gap follows a snapshot, and drops all others.
// The last record with key 0 has the named values, as JSON.
//
// Its methods may be called from any goroutine, in the process that has the folder's State open.
// After a failed write all writes fail, until the file is opened again.
//
// Locks: compacting before write before mu. Readers of entries never wait for a sync.
type RaftLog struct {
	path       string
	opts       Options
	compacting sync.Mutex

	write  sync.Mutex // guards failed; needed with mu to change the rest
	failed error

	mu      sync.RWMutex
	wal     *wal
	first   uint64 // the index of entries[0]
	entries []extent
	values  []byte
}

// extent is where a record is.
type extent struct{ at, size int64 }

var raftWAL = walKind{magic: "raftlog\x01", spare: 32 << 10}

// OpenRaftLog checks and opens the file at path, and creates it if it is missing. What it finds
// is on the disk when it returns.
//
// Errors: ErrDamaged, ErrDiskFull, those of the disk.
func OpenRaftLog(path string, o Options) (*RaftLog, error) {
	_ = os.Remove(path + suffixDraft) // a crash may have left one
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		if _, err := raftWAL.replace(path, o, slices.Values([]Record{})); err != nil {
			return nil, fmt.Errorf("create %s: %w", path, classify(err))
		}
	}
	l, err := loadRaftLog(path, os.O_RDWR, o)
	if err != nil {
		return nil, err
	}
	// The last process may have died before its sync, or seen it fail. Only a new write makes
	// the kernel try those pages again.
	w := l.wal
	if err = w.truncate(); err == nil {
		w.end = max(w.synced, walHead)
		err = w.copyFrom(w, w.end, w.length)
	}
	if err = errors.Join(err, syncFolder(path)); err != nil {
		return nil, fmt.Errorf("open %s: %w", path, errors.Join(classify(err), l.Close()))
	}
	return l, nil
}

// ReadRaftLog checks and opens the file at path, for reading only.
//
// Errors: ErrDamaged, fs.ErrNotExist, those of the disk.
func ReadRaftLog(path string) (*RaftLog, error) { return loadRaftLog(path, os.O_RDONLY, Options{}) }

func loadRaftLog(path string, flag int, o Options) (*RaftLog, error) {
	w, err := raftWAL.open(path, flag, o)
	if err != nil {
		return nil, err
	}
	l := &RaftLog{path: path, opts: o, wal: w, values: []byte("{}")}
	if err := w.scan(l.index); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, errors.Join(err, l.Close()))
	}
	return l, nil
}

// index takes note of a record that is in the file.
func (l *RaftLog) index(at int64, r Record) {
	next := l.first + uint64(len(l.entries))
	switch {
	case r.Key == 0:
		l.values = bytes.Clone(r.Body)
		return
	case r.Key > next && len(r.Body) == 0:
		return
	case r.Key > next || r.Key < l.first:
		l.first = r.Key
	}
	l.entries = l.entries[:r.Key-l.first]
	if len(r.Body) > 0 {
		l.entries = append(l.entries, extent{at, r.size()})
	}
}

// Bounds returns the indexes of the oldest and the newest entry, both 0 if there is none.
func (l *RaftLog) Bounds() (first, last uint64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.entries) == 0 {
		return 0, 0
	}
	return l.first, l.first + uint64(len(l.entries)) - 1
}

// Size returns how many bytes of the file are in use, also by entries that were replaced.
func (l *RaftLog) Size() int64 {
	l.write.Lock()
	defer l.write.Unlock()
	return l.wal.end
}

// Tail returns the lowest index from which on the entries take at most size bytes of the file.
func (l *RaftLog) Tail(size int64) uint64 {
	l.write.Lock()
	defer l.write.Unlock()
	i, _ := slices.BinarySearchFunc(l.entries, l.wal.end-size, func(e extent, at int64) int { return cmp.Compare(e.at, at) })
	return l.first + uint64(i)
}

// Entry reads an entry. Errors: ErrNoEntry, ErrDamaged, those of the disk.
func (l *RaftLog) Entry(index uint64) ([]byte, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	e, ok := l.extentOf(index)
	if !ok {
		return nil, ErrNoEntry
	}
	r, err := l.wal.read(e.at, e.size)
	return r.Body, err
}

func (l *RaftLog) extentOf(index uint64) (extent, bool) {
	if index < l.first || index-l.first >= uint64(len(l.entries)) {
		return extent{}, false
	}
	return l.entries[index-l.first], true
}

// Append writes entries: their keys are above 0, and their bodies are not empty.
//
// Errors of this and the other writes: ErrDiskFull, those of the disk.
func (l *RaftLog) Append(entries ...Record) error {
	l.write.Lock()
	defer l.write.Unlock()
	return l.append(entries...)
}

// DropFrom drops the entries from index on.
func (l *RaftLog) DropFrom(index uint64) error { return l.Append(Record{Key: max(index, 1)}) }

func (l *RaftLog) append(records ...Record) error {
	at := l.wal.end
	if l.failed == nil {
		l.failed = classify(l.wal.append(slices.Values(records)))
	}
	if l.failed != nil {
		return l.failed
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range records {
		l.index(at, r)
		at += r.size()
	}
	return nil
}

// Values returns the named values. Error: ErrDamaged.
func (l *RaftLog) Values() (map[string][]byte, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	values := make(map[string][]byte)
	if err := json.Unmarshal(l.values, &values); err != nil {
		return nil, damaged("its values cannot be read: %v", err)
	}
	return values, nil
}

// SetValue writes a named value.
func (l *RaftLog) SetValue(name string, value []byte) error {
	l.write.Lock()
	defer l.write.Unlock()
	values, err := l.Values()
	if err != nil {
		return err
	}
	values[name] = value
	b, _ := json.Marshal(values) // cannot fail
	return l.append(Record{Body: b})
}

// SetCommitted records that the entries up to index are committed. It does not sync: the index
// survives the death of the process at once, and a power cut after the next write.
func (l *RaftLog) SetCommitted(index uint64) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return classify(l.wal.setMark(index))
}

// Committed returns the highest index that SetCommitted has recorded.
func (l *RaftLog) Committed() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	l.wal.mu.Lock()
	defer l.wal.mu.Unlock()
	return l.wal.mark
}

// DropBefore drops the entries before index, by copying the others to a new file. Writes
// wait only while it copies what came meanwhile. If the copy fails, the log is as before.
func (l *RaftLog) DropBefore(index uint64) error {
	l.compacting.Lock()
	defer l.compacting.Unlock()
	l.write.Lock()
	old, copied := l.wal, l.wal.end
	keep, ok := l.extentOf(max(index, l.first))
	l.write.Unlock()
	if !ok {
		keep.at = copied
	}
	draft, err := raftWAL.draft(l.path, l.opts)
	if err != nil {
		return classify(err)
	}
	if err = errors.Join(draft.setMark(l.Committed()), draft.copyFrom(old, keep.at, copied)); err == nil {
		err = l.switchTo(draft, keep.at, copied)
	}
	if err != nil {
		draft.discard()
		return classify(err)
	}
	return old.file.Close()
}

// switchTo completes a draft that has the records between two positions, and makes it the log.
func (l *RaftLog) switchTo(draft *wal, from, copied int64) error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := errors.Join(l.failed, draft.copyFrom(l.wal, copied, l.wal.end)); err != nil {
		return err
	}
	if err := draft.append(slices.Values([]Record{{Body: l.values}})); err != nil {
		return err
	}
	if err := l.rename(draft, from); err != nil {
		return err
	}
	// If this fails, a power cut may bring the old file back. Then no write may count.
	l.failed = syncFolder(l.path)
	return nil
}

// rename gives the draft the log's name. Its first record was at position from.
func (l *RaftLog) rename(draft *wal, from int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := draft.setMark(l.wal.mark); err != nil {
		return err
	}
	if err := os.Rename(draft.file.Name(), l.path); err != nil {
		return err
	}
	var kept []extent
	for _, e := range l.entries {
		if e.at >= from {
			kept = append(kept, extent{e.at - from + walHead, e.size})
		}
	}
	l.first += uint64(len(l.entries) - len(kept))
	l.wal, l.entries = draft, kept
	return nil
}

// Close closes the file. No other call may be under way.
func (l *RaftLog) Close() error { return l.wal.file.Close() }
