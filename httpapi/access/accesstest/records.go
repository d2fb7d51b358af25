package accesstest

import (
	"context"
	"iter"
	"slices"
	"strings"
	"sync"

	"tocsin/fsm/model"
)

// Records is an in-memory implementation of access.Records and access.Writer. The zero value is
// empty. It is safe for concurrent use.
type Records struct {
	mu    sync.Mutex
	rev   uint64
	all   []model.Record
	audit []string
	// Fail is the error that PutRecord and DropRecord return. If it is nil, they work normally.
	Fail error
}

// RecordRev returns the number of changes so far.
func (r *Records) RecordRev() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rev
}

// Record returns the record of the given kind and name.
func (r *Records) Record(kind model.RecordKind, name string) (model.Record, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := r.index(kind, name); i >= 0 {
		return r.all[i], true
	}
	return model.Record{}, false
}

func (r *Records) index(kind model.RecordKind, name string) int {
	return slices.IndexFunc(r.all, func(x model.Record) bool { return x.Kind == kind && x.Name == name })
}

// Records returns the records of one kind.
func (r *Records) Records(kind model.RecordKind) iter.Seq[model.Record] {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := slices.Clone(r.all)
	return func(yield func(model.Record) bool) {
		for _, x := range all {
			if x.Kind == kind && !yield(x) {
				return
			}
		}
	}
}

// PutRecord changes a record as the state machine would.
func (r *Records) PutRecord(_ context.Context, actor model.Actor, rec model.Record, note model.AuditNote) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Fail != nil {
		return r.Fail
	}
	i := r.index(rec.Kind, rec.Name)
	if rec.Rev != model.AnyRev && (i < 0 && rec.Rev != 0 || i >= 0 && r.all[i].Rev != rec.Rev) {
		return model.ErrConflict
	}
	r.rev++
	rec.Rev = r.rev
	if i < 0 {
		r.all = append(r.all, rec)
	} else {
		r.all[i] = rec
	}
	r.addAudit(actor, rec, note)
	return nil
}

// DropRecord drops a record as the state machine would.
func (r *Records) DropRecord(_ context.Context, actor model.Actor, rec model.Record, note model.AuditNote) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Fail != nil {
		return r.Fail
	}
	if i := r.index(rec.Kind, rec.Name); i >= 0 {
		r.all = slices.Delete(r.all, i, i+1)
	}
	r.rev++
	r.addAudit(actor, rec, note)
	return nil
}

func (r *Records) addAudit(actor model.Actor, rec model.Record, note model.AuditNote) {
	line := []string{actor.Name, note.Action, rec.Name, note.Detail}
	r.audit = append(r.audit, strings.TrimSpace(strings.Join(line, " ")))
}

// Audit returns one line for each change, as the audit log would record it.
func (r *Records) Audit() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.audit)
}

// Insert adds a record without validating its body.
func (r *Records) Insert(kind model.RecordKind, name, body string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rev++
	r.all = append(r.all, model.Record{Kind: kind, Name: name, Rev: r.rev, Body: []byte(body)})
}
