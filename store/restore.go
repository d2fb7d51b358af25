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
	"iter"

	"go.etcd.io/bbolt"
)

// Restore replaces the whole state by a snapshot. check looks at the new state
// before it takes the old one's place; nil = no look. Whatever fails, the old
// state stays and is served on.
//
// Errors: ErrNotSnapshot, ErrNewerSchema, ErrOtherCluster (unless this state
// has no cluster yet), ErrDamaged, ErrDiskFull, ErrClosed, that of check, those
// of r and of the disk.
func (s *State) Restore(r io.Reader, check func(*Tx) error) error {
	s.db.write.Lock()
	defer s.db.write.Unlock()
	s.updating.Lock()
	defer s.updating.Unlock()
	if err := s.restore(r, check); err != nil {
		return fmt.Errorf("restore %s: %w", s.db.path, err)
	}
	return nil
}

func (s *State) restore(r io.Reader, look func(*Tx) error) error {
	// No reader may see changes of the old state on top of the new file.
	if err := s.commit(s.unsynced.Load()); err != nil {
		return err
	}
	s.unsynced.Store(newUnsynced())
	var mine Meta
	err := s.View(func(tx *Tx) (err error) {
		mine, err = tx.Meta()
		return err
	})
	if err != nil {
		return err
	}
	in := &sumReader{r: bufio.NewReaderSize(r, 1<<16), sum: sha256.New()}
	h, err := readHeader(in)
	if err != nil {
		return err
	}
	if mine.Cluster != "" && h.Cluster != mine.Cluster {
		return fmt.Errorf("%w: of %q, not of %q", ErrOtherCluster, h.Cluster, mine.Cluster)
	}
	return s.db.replace(func(db *bbolt.DB) error {
		if err := db.Update(stateLayout.create); err != nil {
			return err
		}
		if err := fill(db, in, h); err != nil {
			return err
		}
		if err := check(db); err != nil {
			return err
		}
		return db.View(func(tx *bbolt.Tx) error { return examine(&Tx{file: tx, unsynced: newUnsynced()}, h, look) })
	})
}

// fill copies the records of a snapshot into db and checks its checksum.
func fill(db *bbolt.DB, in *sumReader, h Header) error {
	for left := h.Length; left > 0; {
		err := db.Update(func(tx *bbolt.Tx) error {
			for n := uint64(0); left > 0 && n < copyBatch; {
				got, err := copyRecord(tx, in, left)
				if err != nil {
					return err
				}
				n += got
				left -= got
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return checkSum(in)
}

// checkSum compares the checksum behind what was read.
func checkSum(in *sumReader) error {
	want := in.sum.Sum(nil)
	var got [sha256.Size]byte
	if err := readFull(in.r, got[:]); err != nil {
		return err
	}
	if !bytes.Equal(got[:], want) {
		return fmt.Errorf("%w: its checksum is wrong", ErrDamaged)
	}
	return nil
}

// copyRecord copies one record of at most left bytes and says how long it was.
func copyRecord(tx *bbolt.Tx, in *sumReader, left uint64) (uint64, error) {
	bucket, b, k, n, err := readRecord(in, left)
	if err != nil {
		return 0, err
	}
	// Snapshots ascend, so pages may be filled to the brim.
	to := tx.Bucket([]byte(stateLayout.buckets[bucket]))
	to.FillPercent = 0.9
	return n, to.Put(b[:k:k], b[k:])
}

// readRecord reads one record of at most left bytes: its bucket, its key and
// value in one piece with where the key ends, and how long it was.
func readRecord(in *sumReader, left uint64) (bucket byte, b []byte, k int, n uint64, err error) {
	start := in.n
	if bucket, err = in.ReadByte(); err != nil {
		return 0, nil, 0, 0, cutOff(err)
	}
	key, err := binary.ReadUvarint(in)
	if err != nil {
		return 0, nil, 0, 0, cutOff(err)
	}
	value, err := binary.ReadUvarint(in)
	if err != nil {
		return 0, nil, 0, 0, cutOff(err)
	}
	if int(bucket) >= len(stateLayout.buckets) || key == 0 || key > bbolt.MaxKeySize || value > maxRecordBytes ||
		in.n-start+key+value > left {
		return 0, nil, 0, 0, fmt.Errorf("%w: a record makes no sense", ErrDamaged)
	}
	b = make([]byte, key+value)
	if err := readFull(in, b); err != nil {
		return 0, nil, 0, 0, err
	}
	return bucket, b, int(key), in.n - start, nil
}

// examine reads every record of a new state, so that nothing which cannot be
// read takes the place of something that can.
func examine(tx *Tx, h Header, look func(*Tx) error) error {
	m, err := tx.Meta()
	if err != nil {
		return err
	}
	if m.Cluster != h.Cluster || m.Index != h.Index || m.Term != h.Term {
		return fmt.Errorf("%w: its header is not that of its records", ErrDamaged)
	}
	for _, read := range []func() error{
		func() error { return readable(tx.Configs()) },
		func() error { return readable(tx.Silences()) },
		func() error { return readable(tx.Entries()) },
		func() error { return readable(tx.Nodes()) },
		func() error { return readable(tx.Deliveries(0)) },
		func() error { return readable(tx.Records()) },
		func() error { return readable(tx.Audit(0)) },
	} {
		if err := read(); err != nil {
			return err
		}
	}
	if look == nil {
		return nil
	}
	return look(tx)
}

// readable is the error of the first record that cannot be read.
func readable[T any](records iter.Seq2[T, error]) error {
	for _, err := range records {
		if err != nil {
			return err
		}
	}
	return nil
}

func cutOff(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it is truncated", ErrDamaged)
	}
	return err
}

// sumReader counts and sums what goes through it.
type sumReader struct {
	r   *bufio.Reader
	sum hash.Hash
	n   uint64
	one [1]byte
}

func (r *sumReader) Read(b []byte) (int, error) {
	n, err := r.r.Read(b)
	r.sum.Write(b[:n])
	r.n += uint64(n)
	return n, err
}

func (r *sumReader) ReadByte() (byte, error) {
	c, err := r.r.ReadByte()
	if err == nil {
		r.one[0] = c
		r.sum.Write(r.one[:])
		r.n++
	}
	return c, err
}
