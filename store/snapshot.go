package store

import (
	"bufio"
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
	snapshotMagic   = "TOCSNAP\x00"
	maxClusterBytes = 4 << 10
	maxRecordBytes  = 128 << 20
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

// Snapshot is a read transaction on the state that stays open until Release. It is not safe for
// concurrent use.
type Snapshot struct {
	tx   *Tx
	end  func() error
	meta Meta
}

// Snapshot pins the current state.
func (s *State) Snapshot() (*Snapshot, error) {
	tx, end, err := s.begin()
	if err != nil {
		return nil, fmt.Errorf("take a snapshot: %w", err)
	}
	snap := &Snapshot{tx: tx, end: end}
	if snap.meta, err = tx.Meta(); err != nil {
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
	s.tx = nil
	return s.end()
}

// WriteTo writes the header, records and checksum to w. It may be called more than once.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	if s.tx == nil {
		return 0, fmt.Errorf("write a snapshot: %w", ErrClosed)
	}
	out := &sumWriter{w: w, sum: sha256.New()}
	buf := bufio.NewWriterSize(out, 1<<16)
	err := s.write(buf)
	if err == nil {
		err = buf.Flush()
	}
	if err == nil {
		_, err = w.Write(out.sum.Sum(nil))
		out.n += sha256.Size
	}
	if err != nil {
		return out.n, fmt.Errorf("write the snapshot at %d: %w", s.meta.Index, classify(err))
	}
	return out.n, nil
}

func (s *Snapshot) write(w *bufio.Writer) error {
	var length uint64
	if err := s.records(func(_ byte, k, v []byte) error {
		length += uint64(recordBytes(k, v))
		return nil
	}); err != nil {
		return err
	}
	if err := writeHeader(w, Header{
		Format: snapshotFormat, Schema: Schema, Cluster: s.meta.Cluster,
		Index: s.meta.Index, Term: s.meta.Term, Length: length,
	}); err != nil {
		return err
	}
	var head []byte
	return s.records(func(bucket byte, k, v []byte) error {
		head = binary.AppendUvarint(append(head[:0], bucket), uint64(len(k)))
		head = binary.AppendUvarint(head, uint64(len(v)))
		for _, b := range [][]byte{head, k, v} {
			if _, err := w.Write(b); err != nil {
				return err
			}
		}
		return nil
	})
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
	return nil
}

func recordBytes(k, v []byte) int {
	return 1 + len(binary.AppendUvarint(nil, uint64(len(k)))) +
		len(binary.AppendUvarint(nil, uint64(len(v)))) + len(k) + len(v)
}

func writeHeader(w io.Writer, h Header) error {
	b := []byte(snapshotMagic)
	b = binary.BigEndian.AppendUint16(b, h.Format)
	b = binary.BigEndian.AppendUint16(b, h.Schema)
	b = binary.BigEndian.AppendUint16(b, uint16(len(h.Cluster)))
	b = append(b, h.Cluster...)
	b = binary.BigEndian.AppendUint64(b, h.Index)
	b = binary.BigEndian.AppendUint64(b, h.Term)
	b = binary.BigEndian.AppendUint64(b, h.Length)
	_, err := w.Write(b)
	return err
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
