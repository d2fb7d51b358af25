package store

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"

	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// Summary describes the content of a snapshot.
type Summary struct {
	Header Header
	Meta   Meta
	// ConfigRev is the newest configuration version, or 0. Claims is the number of live claims.
	ConfigRev uint64
	Claims    uint64
	// Config is the version ConfigRev, or nil.
	Config *model.ConfigVersion
	// Silences holds all silences, including expired ones.
	Silences []*model.Silence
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
	for remaining := s.Header.Length; remaining > 0; {
		recordBucket, b, k, n, err := readRecord(in, remaining)
		if err != nil {
			return err
		}
		if recordBucket < bucket || recordBucket == bucket && last != nil && bytes.Compare(last, b[:k]) >= 0 {
			return fmt.Errorf("%w: its records are out of order", ErrDamaged)
		}
		bucket, last = recordBucket, b[:k]
		if err := s.count(stateLayout.buckets[recordBucket], b[k:]); err != nil {
			return err
		}
		remaining -= n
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
func (s *Summary) count(bucket string, value []byte) (err error) {
	s.Counts[bucket]++
	switch bucket {
	case "state":
		err = wire.Decode(value, &s.Meta)
	case "configs":
		var c model.ConfigVersion
		err = wire.Decode(value, &c)
		if c.Rev >= s.ConfigRev {
			s.ConfigRev, s.Config = c.Rev, &c
		}
	case "silences":
		silence := new(model.Silence)
		err = wire.Decode(value, silence)
		s.Silences = append(s.Silences, silence)
	case "entries":
		var e model.Entry
		err = wire.Decode(value, &e)
		if e.Claim != nil {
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
