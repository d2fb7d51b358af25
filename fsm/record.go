package fsm

import (
	"bytes"
	"iter"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func recordLess(a, b *model.Record) bool {
	if a.Kind != b.Kind {
		return a.Kind < b.Kind
	}
	return a.Name < b.Name
}

// Record returns the record with the given kind and name. Its body must not be modified.
func (v *View) Record(k model.RecordKind, name string) (model.Record, bool) {
	r, ok := v.records.Get(&model.Record{Kind: k, Name: name})
	if !ok {
		return model.Record{}, false
	}
	return *r, true
}

// Records returns the records of a kind, sorted by name. Their bodies must not be modified.
func (v *View) Records(k model.RecordKind) iter.Seq[model.Record] {
	return func(yield func(model.Record) bool) {
		v.records.Ascend(&model.Record{Kind: k}, func(r *model.Record) bool {
			return r.Kind == k && yield(*r)
		})
	}
}

// IsShadow reports whether this is the state of a shadow; see model.ShadowRecord.
func (v *View) IsShadow() bool {
	_, marked := v.Record(model.RecordPolicy, model.ShadowRecord)
	return marked
}

// LinkSecret returns the secret that signs Ack links, or nil if the state has none yet. It must not be
// modified, logged or displayed.
func (v *View) LinkSecret() []byte {
	r, _ := v.Record(model.RecordPolicy, model.LinkSecretRecord)
	return r.Body
}

// FingerprintSecret returns the key of the fingerprints in the ledger, or nil if the state has none
// yet. It never changes, and must not be modified, logged or displayed.
func (v *View) FingerprintSecret() []byte {
	if r, ok := v.Record(model.RecordPolicy, model.FingerprintSecretRecord); ok {
		return r.Body
	}
	return v.LinkSecret()
}

// RecordRev returns a number that changes whenever any record does: the log index of the last
// change, or the index at which the state was loaded.
func (v *View) RecordRev() uint64 { return v.recordRev }

// RecordCount returns the number of records of a kind.
func (v *View) RecordCount(k model.RecordKind) int {
	n := 0
	for range v.Records(k) {
		n++
	}
	return n
}

// setRecord creates or updates a record. If the stored body is already the requested one, it
// succeeds regardless of BaseRev, so that a proposal is safe to retry.
func (s *stage) setRecord(c command.PutRecord) command.Result {
	old, exists := s.v.Record(c.Record, c.Name)
	if !exists && c.Record.IsTimed() && s.v.RecordCount(c.Record) >= model.MaxRecords {
		s.collectEnded(c.Record, 0) // ended records must not block a new one
	}
	switch {
	case exists && bytes.Equal(old.Body, c.Body):
		return command.Result{Code: command.CodeOK, Rev: old.Rev}
	case exists && c.BaseRev != model.AnyRev && c.BaseRev != old.Rev:
		return command.Result{Code: command.CodeConflict, Rev: old.Rev, Detail: "the record has changed"}
	case !exists && c.BaseRev != model.AnyRev && c.BaseRev != 0:
		return command.Result{Code: command.CodeNotFound, Detail: "there is no such record"}
	case !exists && s.v.RecordCount(c.Record) >= model.MaxRecords:
		return command.Result{Code: command.CodeLimit, Detail: "there are too many records of this kind"}
	}
	s.putRecord(model.Record{Kind: c.Record, Name: c.Name, Body: c.Body})
	return command.Result{Code: command.CodeOK, Rev: s.index}
}

// dropRecord deletes a record. It succeeds if the record does not exist.
func (s *stage) dropRecord(c command.DropRecord) command.Result {
	old, exists := s.v.Record(c.Record, c.Name)
	if exists && c.BaseRev != model.AnyRev && c.BaseRev != old.Rev {
		return command.Result{Code: command.CodeConflict, Rev: old.Rev, Detail: "the record has changed"}
	}
	if exists {
		s.deleteRecord(old)
	}
	return command.Result{Code: command.CodeOK}
}

func (s *stage) putRecord(r model.Record) {
	r.Rev, r.Stamp = s.index, s.stamp
	s.addValueToHash('r', &r)
	s.recordErr(s.tx.PutRecord(&r))
	s.v.records.Set(&r)
	s.recordsChanged()
}

func (s *stage) deleteRecord(r model.Record) {
	s.addValueToHash('R', &model.Record{Kind: r.Kind, Name: r.Name})
	s.recordErr(s.tx.DeleteRecord(r.Kind, r.Name))
	s.v.records.Delete(&r)
	s.recordsChanged()
}

func (s *stage) recordsChanged() {
	s.v.recordRev = s.index
	s.change.Records = true
}
