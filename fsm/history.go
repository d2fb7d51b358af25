package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// Bounds of the rows of a query; 0 as its Limit is the default.
const (
	DefaultHistoryLimit = 100
	MaxHistoryLimit     = 10_000
)

func rowsOf(limit int) int {
	if limit <= 0 {
		return DefaultHistoryLimit
	}
	return min(limit, MaxHistoryLimit)
}

// History reads rows of the delivery history from the file, newest first. It
// looks at row after row until it has enough: not for a hot path.
func (m *Machine) History(q model.HistoryQuery) ([]model.Delivery, error) {
	var rows []model.Delivery
	err := m.state.View(func(tx *store.Tx) error {
		for d, err := range tx.Deliveries(q.Before) {
			if err != nil {
				return err
			}
			if q.Matches(d) {
				rows = append(rows, *d)
			}
			if len(rows) == rowsOf(q.Limit) {
				return nil
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the delivery history: %w", err)
	}
	return rows, nil
}

// ConfigHistory reads the last versions of the configuration from the file,
// newest first; at most limit of them, 0 = all that are kept.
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
		return nil, fmt.Errorf("read the configuration's history: %w", err)
	}
	return all, nil
}

// ConfigVersion reads one version of the configuration from the file; nil if it
// is not kept.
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

// putConfig makes a version the active one. A proposal that is repeated gets the
// answer it got the first time.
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
			Detail: "the configuration does not have the checksum that it came with",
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
	s.v.configs = append(slices.Clip(s.v.configs), refToConfig(&v))
	if len(s.v.configs) > MaxConfigVersions {
		i := expendableConfig(s.v.configs)
		s.fail(s.tx.DeleteConfig(s.v.configs[i].rev))
		s.v.configs = slices.Delete(s.v.configs, i, i+1) // append has copied the slice
	}
	s.change.Config = true
	return command.Result{Code: command.CodeOK, Rev: v.Rev}
}

// Bounds of the audit. Every program must have the same.
const (
	// MaxAuditRows is how many rows are kept: the newest.
	MaxAuditRows = 100_000
	// auditMemory is in how many of the newest rows a repeated proposal is
	// looked for. Only people sign, so this is hours at the least.
	auditMemory = 512
)

// auditRef is what is remembered in memory of a recent row.
type auditRef struct {
	seq   uint64
	token model.Token
	// done: the change was carried out.
	done bool
}

func refTo(a *model.AuditEntry) auditRef {
	return auditRef{a.Seq, a.Token, a.Outcome == command.CodeOK.String()}
}

// signed applies a change made by a person and adds it to the audit. A proposal that is
// repeated is added once.
func (s *stage) signed(c command.Signed) command.Result {
	r := command.Result{Code: command.CodeOK}
	if c.Command != nil {
		r = s.apply(c.Command)
	}
	if slices.ContainsFunc(s.v.recent, func(a auditRef) bool { return a.token == c.Token }) {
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
	recent := s.v.recent[max(0, len(s.v.recent)+1-auditMemory):]
	s.v.recent = append(recent, refTo(&a)) // older views do not look beyond their length
	if a.Seq > MaxAuditRows {
		first := a.Seq - MaxAuditRows
		s.mix('A', binary.BigEndian.AppendUint64(nil, first))
		s.fail(s.tx.DeleteAudit(first))
	}
}

// loadRecent reads what is remembered of the newest rows.
func loadRecent(tx *store.Tx) (recent []auditRef, err error) {
	for a, err := range tx.Audit(0) {
		if err != nil {
			return nil, err
		}
		if recent = append(recent, refTo(a)); len(recent) == auditMemory {
			break
		}
	}
	slices.Reverse(recent)
	return recent, nil
}

// AuditCount is how many rows were ever written.
func (v *View) AuditCount() uint64 { return v.auditSeq }

// HasDone reports whether the change of that token, one of the newest auditMemory that people
// made, was carried out.
func (v *View) HasDone(t model.Token) bool {
	return slices.ContainsFunc(v.recent, func(a auditRef) bool { return a.done && a.token == t })
}

// Audit reads rows of the audit from the file, newest first. It looks at row
// after row until it has enough: not for a hot path.
func (m *Machine) Audit(q model.AuditQuery) ([]model.AuditEntry, error) {
	limit := rowsOf(q.Limit)
	var rows []model.AuditEntry
	err := m.state.View(func(tx *store.Tx) error {
		for a, err := range tx.Audit(q.Before) {
			if err != nil {
				return err
			}
			if q.Matches(a) {
				rows = append(rows, *a)
			}
			if len(rows) == limit {
				return nil
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the audit: %w", err)
	}
	return rows, nil
}
