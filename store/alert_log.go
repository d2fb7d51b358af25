package store

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"slices"
)

// AlertLog is the append-only file of a node's alerts. Each record's key is an alert hash, and the
// last record of a key wins. An empty body deletes the alert. A corrupt file is rejected entirely,
// because its readable part may show alerts as firing that resolved long ago.
//
// An AlertLog is not safe for concurrent use. It keeps no file open between calls, and takes no
// lock of its own: the [Local] in the same directory keeps other processes out.
type AlertLog struct {
	path string
	opts Options
	// size is the offset just after the last complete record.
	size int64
}

var alertsWAL = walKind{magic: "alerts\x00\x01"}

// OpenAlertLog verifies the file at path, or creates it if it is missing. It returns ErrDamaged if
// the file is corrupt.
func OpenAlertLog(path string, o Options) (*AlertLog, error) {
	l := &AlertLog{path: path, opts: o}
	_ = os.Remove(path + suffixDraft) // left over from a crash, if it exists
	var err error
	l.size, err = l.scan(func(int64, Record) {})
	if errors.Is(err, fs.ErrNotExist) {
		err = l.Rewrite(slices.Values([]Record{}))
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Size returns the size of the file in bytes.
func (l *AlertLog) Size() int64 { return l.size }

// Read calls fn with the latest record of each alert, skipping deleted alerts. The body is valid
// only until fn returns.
func (l *AlertLog) Read(fn func(Record)) error {
	last := make(map[uint64]int64)
	if _, err := l.scan(func(at int64, r Record) { last[r.Key] = at }); err != nil {
		return err
	}
	_, err := l.scan(func(at int64, r Record) {
		if last[r.Key] == at && len(r.Body) > 0 {
			fn(r)
		}
	})
	return err
}

// Append adds records and syncs the file. A crash during the call may leave only the first few of
// the records. It returns ErrDiskFull if the disk is full, and fs.ErrNotExist if the file has been
// removed.
func (l *AlertLog) Append(records iter.Seq[Record]) error {
	w, err := alertsWAL.open(l.path, os.O_WRONLY, l.opts)
	if err != nil {
		return fmt.Errorf("append alerts: %w", classify(err))
	}
	defer w.file.Close() // the sync has already reported any error
	w.end = l.size
	err = w.truncate()
	if err == nil {
		err = w.append(records)
	}
	if err != nil {
		return fmt.Errorf("append alerts: %w", classify(err))
	}
	l.size = w.end
	return nil
}

// Rewrite atomically replaces the file's content with the given records. It returns ErrDiskFull if
// the disk is full.
func (l *AlertLog) Rewrite(records iter.Seq[Record]) error {
	size, err := alertsWAL.replace(l.path, l.opts, records)
	l.size = cmp.Or(size, l.size)
	if err != nil {
		return fmt.Errorf("rewrite alerts: %w", classify(err))
	}
	return nil
}

// scan calls fn with every record and its offset, and returns the offset after the last record.
func (l *AlertLog) scan(fn func(at int64, r Record)) (end int64, err error) {
	w, err := alertsWAL.open(l.path, os.O_RDONLY, Options{})
	if err != nil {
		return 0, err
	}
	defer w.file.Close()
	err = w.scan(fn)
	return w.end, err
}
