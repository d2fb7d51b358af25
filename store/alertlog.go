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

// AlertLog is the append-only file of a node's alerts. The key of a record is the hash of the
// alert's labels, and the last record of a key counts. An empty body says that the alert is gone.
// Nothing of a damaged file is read: the part that is left may have alerts as firing that
// resolved long ago.
//
// It is for one goroutine, in the process that has the folder's Local open. It keeps no file open.
type AlertLog struct {
	path string
	opts Options
	// size is where the last whole record ends.
	size int64
}

var alertsWAL = walKind{magic: "alerts\x00\x01"}

// OpenAlertLog checks the file at path, and creates it if it is missing.
//
// Errors: ErrDamaged, ErrDiskFull, those of the disk.
func OpenAlertLog(path string, o Options) (*AlertLog, error) {
	l := &AlertLog{path: path, opts: o}
	_ = os.Remove(path + suffixDraft) // a crash may have left one
	var err error
	if l.size, err = l.scan(func(int64, Record) {}); errors.Is(err, fs.ErrNotExist) {
		err = l.Rewrite(slices.Values([]Record{}))
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Size returns the length of the file, in bytes.
func (l *AlertLog) Size() int64 { return l.size }

// Read gives fn the last record of each alert that is not gone. The body is valid until fn returns.
//
// Errors: ErrDamaged, those of the disk.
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

// Append adds the records and syncs. A crash meanwhile leaves the first few of them.
//
// Errors: ErrDiskFull, fs.ErrNotExist if somebody removed the file, those of the disk.
func (l *AlertLog) Append(records iter.Seq[Record]) error {
	w, err := alertsWAL.open(l.path, os.O_WRONLY, l.opts)
	if err != nil {
		return fmt.Errorf("append alerts: %w", classify(err))
	}
	defer w.file.Close() // the sync has reported what counts
	w.end = l.size
	if err = w.truncate(); err == nil {
		err = w.append(records)
	}
	if err != nil {
		return fmt.Errorf("append alerts: %w", classify(err))
	}
	l.size = w.end
	return nil
}

// Rewrite replaces the file by one with these records. A crash leaves one of the two.
//
// Errors: ErrDiskFull, those of the disk.
func (l *AlertLog) Rewrite(records iter.Seq[Record]) error {
	size, err := alertsWAL.replace(l.path, l.opts, records)
	l.size = cmp.Or(size, l.size)
	if err != nil {
		return fmt.Errorf("rewrite alerts: %w", classify(err))
	}
	return nil
}

// scan gives fn every record with its position, and returns where the last one ends.
func (l *AlertLog) scan(fn func(at int64, r Record)) (end int64, err error) {
	w, err := alertsWAL.open(l.path, os.O_RDONLY, Options{})
	if err != nil {
		return 0, err
	}
	defer w.file.Close()
	err = w.scan(fn)
	return w.end, err
}
