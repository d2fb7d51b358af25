package fsm

import (
	"encoding/binary"
	"iter"
	"slices"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// Limits of the audit log. They affect the state, so all releases must use the same values.
const (
	// MaxAuditEntries is the number of entries that are retained.
	MaxAuditEntries = 100_000
	// auditDedupWindow is how many of the newest entries are searched to detect a retried proposal.
	// Only changes made by users are audited, so the window spans at least several hours.
	auditDedupWindow = 512
)

// auditRef is the part of a recent audit entry that is kept in memory.
type auditRef struct {
	token model.Token
	// applied is set if the change succeeded.
	applied bool
}

func newAuditRef(a *model.AuditEntry) auditRef {
	return auditRef{a.Token, a.Outcome == command.CodeOK.String()}
}

// applySigned applies a user's change and adds it to the audit log. A retried proposal is logged
// only once.
func (s *stage) applySigned(c command.Signed) command.Result {
	r := command.Result{Code: command.CodeOK}
	if c.Command != nil {
		r = s.apply(c.Command)
	}
	if slices.ContainsFunc(s.v.recentAudit, func(a auditRef) bool { return a.token == c.Token }) {
		return r
	}
	s.v.auditSeq++
	s.addAudit(model.AuditEntry{
		Seq: s.v.auditSeq, Index: s.index, Stamp: s.stamp, Token: c.Token, Who: c.Who, Node: c.Node,
		Action: c.Action, Target: c.Target, Outcome: r.Code.String(), Detail: c.Detail,
	})
	return r
}

func (s *stage) addAudit(a model.AuditEntry) {
	s.addValueToHash('a', &a)
	s.recordErr(s.tx.PutAudit(&a))
	recent := s.v.recentAudit[max(0, len(s.v.recentAudit)+1-auditDedupWindow):]
	s.v.recentAudit = append(recent, newAuditRef(&a)) // safe to share: older views never read beyond their length
	if a.Seq > MaxAuditEntries {
		first := a.Seq - MaxAuditEntries
		s.addToHash('A', binary.BigEndian.AppendUint64(nil, first))
		s.recordErr(s.tx.DeleteAudit(first))
	}
}

// loadRecentAudit returns the newest auditDedupWindow entries, oldest first.
func loadRecentAudit(tx *store.Tx) (recent []auditRef, err error) {
	for a, err := range tx.Audit(0) {
		if err != nil {
			return nil, err
		}
		recent = append(recent, newAuditRef(a))
		if len(recent) == auditDedupWindow {
			break
		}
	}
	slices.Reverse(recent)
	return recent, nil
}

// HasApplied reports whether the audited change with token t succeeded. It covers only the most
// recent 512 changes.
func (v *View) HasApplied(t model.Token) bool {
	return slices.ContainsFunc(v.recentAudit, func(a auditRef) bool { return a.applied && a.token == t })
}

// Audit returns the matching entries of the audit log, newest first. It scans the state file, so it
// is not for hot paths.
func (m *Machine) Audit(q model.AuditQuery) ([]model.AuditEntry, error) {
	older := func(tx *store.Tx) iter.Seq2[*model.AuditEntry, error] { return tx.Audit(q.Before) }
	return collect(m, "the audit log", q.Limit, older, q.Matches)
}
