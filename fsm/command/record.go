package command

import (
	"fmt"

	"tocsin/fsm/model"
)

// PutRecord creates or updates a record. If the stored body already equals Body, the command
// succeeds regardless of BaseRev, so it is safe to retry.
type PutRecord struct {
	// Record is the record's kind, and Name is unique within that kind.
	Record model.RecordKind `cbor:"1,keyasint,omitempty"`
	Name   string           `cbor:"2,keyasint,omitempty"`
	// BaseRev must be the record's current Rev, 0 to create the record, or model.AnyRev.
	BaseRev uint64 `cbor:"3,keyasint,omitempty"`
	// Body is at most model.MaxRecordBytes long.
	Body []byte `cbor:"4,keyasint,omitempty"`
}

// DropRecord deletes a record. It succeeds if the record does not exist.
type DropRecord struct {
	Record model.RecordKind `cbor:"1,keyasint,omitempty"`
	Name   string           `cbor:"2,keyasint,omitempty"`
	// BaseRev must be the record's current Rev, or model.AnyRev.
	BaseRev uint64 `cbor:"3,keyasint,omitempty"`
}

// Kind implements [Command].
func (PutRecord) Kind() Kind { return KindPutRecord }

// Kind implements [Command].
func (DropRecord) Kind() Kind { return KindDropRecord }

// maxRecordNameBytes keeps a record's key within the store's limit.
const maxRecordNameBytes = 1024

func (c PutRecord) check() error {
	if len(c.Body) > model.MaxRecordBytes {
		return fmt.Errorf("record of %d bytes: %w", len(c.Body), ErrLimit)
	}
	return checkRecord(c.Record, c.Name)
}

func (c DropRecord) check() error {
	if c.BaseRev == 0 {
		return fmt.Errorf("no revision to drop: %w", ErrInvalid)
	}
	return checkRecord(c.Record, c.Name)
}

func checkRecord(k model.RecordKind, n string) error {
	switch {
	case k == 0:
		return fmt.Errorf("no kind of record: %w", ErrInvalid)
	case len(n) > maxRecordNameBytes:
		return fmt.Errorf("record name of %d bytes: %w", len(n), ErrLimit)
	}
	return checkName("record name", n, false)
}

// NewPutRecord returns a command that writes r, provided that the stored revision is r.Rev. The
// command's audit entry is built from note.
func NewPutRecord(r model.Record, note model.AuditNote) Signed {
	return As(PutRecord{Record: r.Kind, Name: r.Name, BaseRev: r.Rev, Body: r.Body}, note.Action, r.Name, note.Detail)
}

// NewDropRecord returns a command that deletes r, provided that the stored revision is r.Rev. The
// command's audit entry is built from note.
func NewDropRecord(r model.Record, note model.AuditNote) Signed {
	return As(DropRecord{Record: r.Kind, Name: r.Name, BaseRev: r.Rev}, note.Action, r.Name, note.Detail)
}
