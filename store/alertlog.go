package store

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"
)

// AlertRecord is an alert as a node keeps it over a restart: the hash of its labels, and a form
// that only its writer understands, of 16 MiB at most. An empty Body says that the alert is gone.
type AlertRecord struct {
	Hash uint64
	Body []byte
}

// AlertLog is the file of a node's alerts. Records are appended, and the last one of a hash counts.
//
//	file:    "alerts" 0 1 │ synced (8) │ record │ record │ …
//	record:  CRC-32C of the rest (4) │ length of the body (4) │ hash (8) │ body
//
// The head is written after each sync, and says how much of the file that covered. A bad record
// after that point is a write that was cut, and is dropped with what follows. A bad record before
// it is damage. Then nothing is read, because the part that is left may have alerts as firing
// that resolved long ago.
//
// It is for one goroutine, in the process that has the folder's Local open. It keeps no file open.
type AlertLog struct {
	path string
	opts Options
	// size is where the last whole record ends.
	size int64
}

const (
	logMagic     = "alerts\x00\x01"
	logHead      = 16
	recordHead   = 16
	maxAlertBody = 16 << 20
	logBuffer    = 64 << 10
)

var crc32c = crc32.MakeTable(crc32.Castagnoli)

// OpenAlertLog checks the file at path, and creates it if it is missing.
//
// Errors: ErrDamaged, ErrDiskFull, those of the disk.
func OpenAlertLog(path string, o Options) (*AlertLog, error) {
	l := &AlertLog{path: path, opts: o}
	_ = os.Remove(l.draft()) // a crash may have left one
	var err error
	if l.size, err = l.scan(func(int64, AlertRecord) {}); errors.Is(err, fs.ErrNotExist) {
		err = l.Rewrite(func(func(AlertRecord) bool) {})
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
func (l *AlertLog) Read(fn func(AlertRecord)) error {
	last := make(map[uint64]int64)
	if _, err := l.scan(func(at int64, r AlertRecord) { last[r.Hash] = at }); err != nil {
		return err
	}
	_, err := l.scan(func(at int64, r AlertRecord) {
		if last[r.Hash] == at && len(r.Body) > 0 {
			fn(r)
		}
	})
	return err
}

// Append adds the records and syncs once. A crash meanwhile leaves the first few of them.
//
// Errors: ErrDiskFull, fs.ErrNotExist if somebody removed the file, those of the disk.
func (l *AlertLog) Append(records iter.Seq[AlertRecord]) error {
	size, err := l.write(l.path, 0, l.size, records)
	if err != nil {
		_ = os.Truncate(l.path, l.size) // frees the space; the next write does it again
		return fmt.Errorf("append alerts: %w", classify(err))
	}
	l.size = size
	return nil
}

// Rewrite replaces the file by one with these records. A crash leaves one of the two.
//
// Errors: ErrDiskFull, those of the disk.
func (l *AlertLog) Rewrite(records iter.Seq[AlertRecord]) error {
	size, err := l.write(l.draft(), os.O_CREATE, logHead, records)
	if err == nil {
		err = os.Rename(l.draft(), l.path)
	}
	if err == nil {
		l.size, err = size, syncFolder(l.path)
	}
	if err != nil {
		_ = os.Remove(l.draft())
		return fmt.Errorf("rewrite alerts: %w", classify(err))
	}
	return nil
}

func (l *AlertLog) draft() string { return l.path + ".new" }

// write replaces what a file has from at on, and returns its size.
func (l *AlertLog) write(path string, flag int, at int64, records iter.Seq[AlertRecord]) (int64, error) {
	f, err := l.opts.bolt().OpenFile(path, flag|os.O_WRONLY, fileMode)
	if err != nil {
		return 0, err
	}
	defer f.Close() // the sync has reported what counts
	if err := f.Truncate(at); err != nil {
		return 0, err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(f, at), logBuffer)
	var b []byte
	for r := range records {
		b = binary.BigEndian.AppendUint32(append(b[:0], 0, 0, 0, 0), uint32(len(r.Body)))
		b = append(binary.BigEndian.AppendUint64(b, r.Hash), r.Body...)
		binary.BigEndian.PutUint32(b, crc32.Checksum(b[4:], crc32c))
		if _, err := w.Write(b); err != nil {
			return 0, err
		}
		at += int64(len(b))
	}
	if err = w.Flush(); err == nil && !l.opts.NoSync {
		err = f.Sync()
	}
	if err != nil {
		return 0, err
	}
	// The records are safe. If the head stays behind, only damage to them looks like a cut.
	_, _ = f.WriteAt(binary.BigEndian.AppendUint64([]byte(logMagic), uint64(at)), 0)
	return at, nil
}

// scan gives fn every record with its position, and returns where the last one ends.
func (l *AlertLog) scan(fn func(at int64, r AlertRecord)) (end int64, err error) {
	f, err := os.Open(l.path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	r := bufio.NewReaderSize(f, logBuffer)
	var head [logHead]byte // zeros until it is written for the first time
	if _, err := io.ReadFull(r, head[:]); err != nil && !endOfRecords(err) {
		return 0, err
	} else if err != nil || head != [logHead]byte{} && string(head[:8]) != logMagic {
		return 0, damaged("it does not begin as a file of alerts does")
	}
	var b []byte
	for end = logHead; ; end += int64(len(b)) {
		if b, err = readAlertRecord(r, b); err != nil {
			break
		}
		fn(end, AlertRecord{Hash: binary.BigEndian.Uint64(b[8:]), Body: b[recordHead:]})
	}
	if !endOfRecords(err) {
		return 0, err
	}
	if synced := binary.BigEndian.Uint64(head[8:]); uint64(end) < synced {
		return 0, damaged("%d of %d bytes can be read", end, synced)
	}
	return end, nil
}

var errBadRecord = errors.New("bad record")

// endOfRecords tells the end of the whole records from an error of the disk.
func endOfRecords(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, errBadRecord)
}

// readAlertRecord reads one record, with its head, into b.
func readAlertRecord(r *bufio.Reader, b []byte) ([]byte, error) {
	head, err := r.Peek(recordHead)
	if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[4:])
	if size > maxAlertBody {
		return nil, errBadRecord
	}
	b = slices.Grow(b[:0], recordHead+int(size))[:recordHead+size]
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	if binary.BigEndian.Uint32(b) != crc32.Checksum(b[4:], crc32c) {
		return nil, errBadRecord
	}
	return b, nil
}
