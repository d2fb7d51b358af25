package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// Default and maximum of a query's Limit.
const (
	defaultHistoryLimit = 100
	MaxHistoryLimit     = 10_000
)

func effectiveLimit(limit int) int {
	if limit <= 0 {
		return defaultHistoryLimit
	}
	return min(limit, MaxHistoryLimit)
}

// History returns the matching entries of the delivery history, newest first. It scans the state
// file, so it is not for hot paths.
func (m *Machine) History(q model.HistoryQuery) ([]model.Delivery, error) {
	var found []model.Delivery
	err := m.state.View(func(tx *store.Tx) error {
		for d, err := range tx.Deliveries(q.Before) {
			if err != nil {
				return err
			}
			if q.Matches(d) {
				found = append(found, *d)
			}
			if len(found) == effectiveLimit(q.Limit) {
				return nil
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the delivery history: %w", err)
	}
	return found, nil
}

// ConfigHistory returns up to limit retained configuration versions, newest first. A limit of 0
// returns all of them.
func (m *Machine) ConfigHistory(limit int) ([]*model.ConfigVersion, error) {
	var all []*model.ConfigVersion
	err := m.state.View(func(tx *store.Tx) error {
		for c, err := range tx.Configs() {
			if err != nil {
				return err
			}
			if all = append(all, c); len(all) == limit {
				return nil
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the configuration history: %w", err)
	}
	return all, nil
}

// ConfigVersion returns version rev of the configuration, or nil if it is not retained.
func (m *Machine) ConfigVersion(rev uint64) (*model.ConfigVersion, error) {
	var c *model.ConfigVersion
	err := m.state.View(func(tx *store.Tx) (err error) {
		c, err = tx.Config(rev)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read version %d of the configuration: %w", rev, err)
	}
	return c, nil
}

// putConfig makes a version the active one. A repeated proposal gets the same result as the first.
func (s *stage) putConfig(c command.PutConfig) command.Result {
	for _, known := range s.v.configs {
		if known.token == c.Token {
			return command.Result{Code: command.CodeOK, Rev: known.rev}
		}
	}
	var active uint64
	if s.v.config != nil {
		active = s.v.config.Rev
	}
	v := c.Version
	switch {
	case v.SHA256 != v.Sum():
		return command.Result{
			Code: command.CodeInvalid, Rev: active,
			Detail: "the configuration does not match its checksum",
		}
	case c.BaseRev != 0 && c.BaseRev != active, c.Seed && active != 0:
		return command.Result{
			Code: command.CodeConflict, Rev: active,
			Detail: "another version is active",
		}
	}
	v.Rev, v.Stamp, v.Token = active+1, s.stamp, c.Token
	s.mixValue('k', &v)
	s.fail(s.tx.PutConfig(&v))
	s.v.config = &v
	s.v.configs = append(slices.Clip(s.v.configs), newConfigRef(&v))
	if len(s.v.configs) > MaxConfigVersions {
		i := expendableConfig(s.v.configs)
		s.fail(s.tx.DeleteConfig(s.v.configs[i].rev))
		s.v.configs = slices.Delete(s.v.configs, i, i+1) // append has copied the slice
	}
	s.change.Config = true
	return command.Result{Code: command.CodeOK, Rev: v.Rev}
}

// Limits of the audit log. They affect the state, so all releases must use the same values.
const (
	// MaxAuditEntries is the number of entries that are retained.
	MaxAuditEntries = 100_000
	// auditDedupWindow is how many of the newest entries are searched for a repeated proposal. Only
	// users' changes are audited, so this covers at least several hours.
	auditDedupWindow = 512
)

// auditRef is the part of a recent audit entry that is kept in memory.
type auditRef struct {
	seq   uint64
	token model.Token
	// applied is set if the change succeeded.
	applied bool
}

func newAuditRef(a *model.AuditEntry) auditRef {
	return auditRef{a.Seq, a.Token, a.Outcome == command.CodeOK.String()}
}

// applySigned applies a user's change and adds it to the audit log. A repeated proposal is logged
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
	s.mixValue('a', &a)
	s.fail(s.tx.PutAudit(&a))
	recent := s.v.recentAudit[max(0, len(s.v.recentAudit)+1-auditDedupWindow):]
	s.v.recentAudit = append(recent, newAuditRef(&a)) // safe to share: older views never read beyond their length
	if a.Seq > MaxAuditEntries {
		first := a.Seq - MaxAuditEntries
		s.mix('A', binary.BigEndian.AppendUint64(nil, first))
		s.fail(s.tx.DeleteAudit(first))
	}
}

// loadRecentAudit returns the newest auditDedupWindow entries, oldest first.
func loadRecentAudit(tx *store.Tx) (recent []auditRef, err error) {
	for a, err := range tx.Audit(0) {
		if err != nil {
			return nil, err
		}
		if recent = append(recent, newAuditRef(a)); len(recent) == auditDedupWindow {
			break
		}
	}
	slices.Reverse(recent)
	return recent, nil
}

// AuditCount returns the number of audit entries ever written.
func (v *View) AuditCount() uint64 { return v.auditSeq }

// HasApplied reports whether the audited change with token t succeeded. It covers only the most
// recent 512 changes.
func (v *View) HasApplied(t model.Token) bool {
	return slices.ContainsFunc(v.recentAudit, func(a auditRef) bool { return a.applied && a.token == t })
}

// Audit returns the matching entries of the audit log, newest first. It scans the state file, so it
// is not for hot paths.
func (m *Machine) Audit(q model.AuditQuery) ([]model.AuditEntry, error) {
	limit := effectiveLimit(q.Limit)
	var found []model.AuditEntry
	err := m.state.View(func(tx *store.Tx) error {
		for a, err := range tx.Audit(q.Before) {
			if err != nil {
				return err
			}
			if q.Matches(a) {
				found = append(found, *a)
			}
			if len(found) == limit {
				return nil
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the audit log: %w", err)
	}
	return found, nil
}
