package store

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"

	"tocsin/fsm/model"
)

// snapshotFormat is the version of the snapshot's framing. [Schema] is the version of its content.
const snapshotFormat = 1

const (
	snapshotMagic       = "TOCSNAP\x00"
	maxClusterBytes     = 4 << 10
	maxRecordBytes      = 128 << 20
	snapshotBufferBytes = 64 << 10
)

// Header precedes the records of a snapshot.
type Header struct {
	// Format is the version of the framing, and Schema that of the records.
	Format, Schema uint16
	Cluster        model.ClusterID
	Index, Term    uint64
	// Length is the total size of the records in bytes. They are followed by the SHA-256 of the
	// header and the records.
	Length uint64
}

// Snapshot is a read transaction on the state that stays open until Release, or until the state is
// restored or closed. It is not safe for concurrent use.
type Snapshot struct {
	db   *database
	file *boltFile
	tx   *Tx // nil once released
	meta Meta
}

// Snapshot pins the current state.
func (s *State) Snapshot() (*Snapshot, error) {
	snap := &Snapshot{db: s.db}
	err := s.db.read(forReader, func(f *boltFile) (err error) {
		if snap.tx, err = s.begin(f, forReader); err != nil {
			return err
		}
		snap.file = f
		f.pin(snap.tx.file)
		snap.meta, err = snap.tx.Meta()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("take a snapshot: %w", errors.Join(err, snap.Release()))
	}
	return snap, nil
}

// Meta returns the metadata of the pinned state.
func (s *Snapshot) Meta() Meta { return s.meta }

// Release ends the transaction. It may be called more than once.
func (s *Snapshot) Release() error {
	if s.tx == nil {
		return nil
	}
	file := s.tx.file
	s.tx = nil
	return s.file.unpin(file)
}

// WriteTo writes the header, records and checksum to w. It may be called more than once. It may
// return ErrDiskHung, ErrReplaced or ErrClosed.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	out := &sumWriter{w: w, sum: sha256.New()}
	err := s.write(out)
	if err == nil {
		_, err = out.Write(out.sum.Sum(nil))
	}
	if err != nil {
		return out.n, fmt.Errorf("write the snapshot at %d: %w", s.meta.Index, classify(err))
	}
	return out.n, nil
}

func (s *Snapshot) write(w io.Writer) error {
	s.db.readMu.RLock()
	defer s.db.readMu.RUnlock()
	if err := s.checkOpen(); err != nil {
		return err
	}
	if err := s.file.pages.load(forReader); err != nil {
		return err
	}
	h := Header{Format: snapshotFormat, Schema: Schema, Cluster: s.meta.Cluster, Index: s.meta.Index, Term: s.meta.Term}
	if err := s.records(func(_ byte, k, v []byte) error {
		h.Length += uint64(recordBytes(k, v))
		return nil
	}); err != nil {
		return err
	}
	buf := encodeHeader(h)
	if err := s.records(func(bucket byte, k, v []byte) error {
		buf = binary.AppendUvarint(append(buf, bucket), uint64(len(k)))
		buf = binary.AppendUvarint(buf, uint64(len(v)))
		buf = append(append(buf, k...), v...)
		if len(buf) < snapshotBufferBytes {
			return nil
		}
		err := s.writeUnlocked(w, buf)
		buf = buf[:0]
		return cmp.Or(err, s.checkOpen())
	}); err != nil {
		return err
	}
	return s.writeUnlocked(w, buf)
}

// writeUnlocked gives up s.db.readMu while it writes, so that a slow recipient cannot delay a restore.
// b must not point into the file, which may be closed meanwhile.
func (s *Snapshot) writeUnlocked(w io.Writer, b []byte) error {
	s.db.readMu.RUnlock()
	defer s.db.readMu.RLock()
	_, err := w.Write(b)
	return err
}

// checkOpen returns an error if the transaction has ended. The caller must hold s.db.readMu.
func (s *Snapshot) checkOpen() error {
	switch live := s.db.live.Load(); {
	case s.tx == nil || live == nil:
		return ErrClosed
	case live != s.file:
		return &model.Error{Kind: model.ErrUnavailable, Message: ErrReplaced.Error(), Hint: "try again", Cause: ErrReplaced}
	}
	return nil
}

// records visits all records in bucket and key order, so that equal states produce equal bytes
// regardless of the file's history.
func (s *Snapshot) records(visit func(bucket byte, k, v []byte) error) error {
	for i := range stateLayout.buckets {
		for k, v := range s.tx.ascend(bucket(i)) {
			if err := visit(byte(i), k, v); err != nil {
				return err
			}
		}
	}
	return s.tx.err
}

func recordBytes(k, v []byte) int {
	return 1 + len(binary.AppendUvarint(nil, uint64(len(k)))) +
		len(binary.AppendUvarint(nil, uint64(len(v)))) + len(k) + len(v)
}

func encodeHeader(h Header) []byte {
	b := []byte(snapshotMagic)
	b = binary.BigEndian.AppendUint16(b, h.Format)
	b = binary.BigEndian.AppendUint16(b, h.Schema)
	b = binary.BigEndian.AppendUint16(b, uint16(len(h.Cluster)))
	b = append(b, h.Cluster...)
	b = binary.BigEndian.AppendUint64(b, h.Index)
	b = binary.BigEndian.AppendUint64(b, h.Term)
	return binary.BigEndian.AppendUint64(b, h.Length)
}

func readHeader(r io.Reader) (h Header, err error) {
	fixed := make([]byte, len(snapshotMagic)+6)
	if err := readFull(r, fixed); err != nil {
		return h, fmt.Errorf("%w: %w", ErrNotSnapshot, err)
	}
	if string(fixed[:len(snapshotMagic)]) != snapshotMagic {
		return h, ErrNotSnapshot
	}
	rest := fixed[len(snapshotMagic):]
	h.Format = binary.BigEndian.Uint16(rest)
	h.Schema = binary.BigEndian.Uint16(rest[2:])
	n := binary.BigEndian.Uint16(rest[4:])
	switch {
	case h.Format == 0 || h.Schema == 0 || n > maxClusterBytes:
		return h, fmt.Errorf("%w: its header is invalid", ErrDamaged)
	case h.Format > snapshotFormat:
		return h, fmt.Errorf("%w: format %d, this release supports up to %d", ErrNewerSchema, h.Format, snapshotFormat)
	case h.Schema > Schema:
		return h, fmt.Errorf("%w: schema %d, this release supports up to %d", ErrNewerSchema, h.Schema, Schema)
	}
	rest = make([]byte, int(n)+24)
	if err := readFull(r, rest); err != nil {
		return h, err
	}
	h.Cluster = model.ClusterID(rest[:n])
	h.Index = binary.BigEndian.Uint64(rest[n:])
	h.Term = binary.BigEndian.Uint64(rest[n+8:])
	h.Length = binary.BigEndian.Uint64(rest[n+16:])
	return h, nil
}

// readFull is like io.ReadFull, but reports an unexpected EOF as ErrDamaged.
func readFull(r io.Reader, b []byte) error {
	_, err := io.ReadFull(r, b)
	return eofAsDamage(err)
}

type sumWriter struct {
	w   io.Writer
	sum hash.Hash
	n   int64
}

func (w *sumWriter) Write(b []byte) (int, error) {
	n, err := w.w.Write(b)
	w.n += int64(n)
	w.sum.Write(b[:n])
	return n, err
}
