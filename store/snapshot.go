package store

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"

	"tocsin/fsm/model"
	"tocsin/fsm/wire"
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
func (s *Snapshot) records(each func(bucket byte, k, v []byte) error) error {
	for i := range stateLayout.buckets {
		for k, v := range s.tx.ascend(bucket(i)) {
			if err := each(byte(i), k, v); err != nil {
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

// readFull is like io.ReadFull, but reports an early end as ErrDamaged.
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

// Summary describes the content of a snapshot.
type Summary struct {
	Header Header
	Meta   Meta
	// ConfigRev is the newest configuration version, or 0. Claims is the number of live claims.
	ConfigRev uint64
	Claims    uint64
	// Counts holds the number of records in each bucket.
	Counts map[string]uint64
	// Bytes and Sum are the length and the SHA-256 of the whole snapshot.
	Bytes int64
	Sum   [sha256.Size]byte
}

// Summarize reads a snapshot and verifies it as a restore would, without creating a file. It may
// return ErrNotSnapshot, ErrNewerSchema or ErrDamaged.
func Summarize(r io.Reader) (Summary, error) {
	whole := &sumWriter{w: io.Discard, sum: sha256.New()}
	in := &sumReader{r: bufio.NewReaderSize(io.TeeReader(r, whole), 1<<16), sum: sha256.New()}
	s := Summary{Counts: make(map[string]uint64)}
	if err := s.read(in); err != nil {
		return Summary{}, fmt.Errorf("read a snapshot: %w", err)
	}
	s.Bytes = whole.n
	whole.sum.Sum(s.Sum[:0])
	return s, nil
}

func (s *Summary) read(in *sumReader) (err error) {
	if s.Header, err = readHeader(in); err != nil {
		return err
	}
	var bucket byte
	var last []byte
	for left := s.Header.Length; left > 0; {
		at, b, k, n, err := readRecord(in, left)
		if err != nil {
			return err
		}
		if at < bucket || at == bucket && last != nil && bytes.Compare(last, b[:k]) >= 0 {
			return fmt.Errorf("%w: its records are out of order", ErrDamaged)
		}
		bucket, last = at, b[:k]
		if err := s.count(stateLayout.buckets[at], b[:k], b[k:]); err != nil {
			return err
		}
		left -= n
	}
	if err := verifyChecksum(in); err != nil {
		return err
	}
	if _, err := in.r.ReadByte(); err != io.EOF {
		return fmt.Errorf("%w: it has trailing data", ErrDamaged)
	}
	if m, h := s.Meta, s.Header; m.Cluster != h.Cluster || m.Index != h.Index || m.Term != h.Term {
		return fmt.Errorf("%w: its header does not match its records", ErrDamaged)
	}
	return nil
}

// count decodes one record and adds it to the summary.
func (s *Summary) count(bucket string, key, value []byte) (err error) {
	s.Counts[bucket]++
	switch bucket {
	case "state":
		err = wire.Decode(value, &s.Meta)
	case "configs":
		var c model.ConfigVersion
		err = wire.Decode(value, &c)
		s.ConfigRev = max(s.ConfigRev, c.Rev)
	case "silences":
		err = wire.Decode(value, new(model.Silence))
	case "entries":
		var e model.Entry
		if err = wire.Decode(value, &e); e.Claim != nil {
			s.Claims++
		}
	case "nodes":
		err = wire.Decode(value, new(model.Node))
	case "history":
		err = wire.Decode(value, new(model.Delivery))
	case "records":
		err = wire.Decode(value, new(model.Record))
	case "audit":
		err = wire.Decode(value, new(model.AuditEntry))
	}
	if err != nil {
		return fmt.Errorf("%w: a record of %s: %w", ErrDamaged, bucket, err)
	}
	return nil
}
