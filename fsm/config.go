package fsm

import (
	"fmt"
	"slices"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// ConfigHistory returns up to limit retained configuration versions, newest first. A limit of 0
// returns all of them.
func (m *Machine) ConfigHistory(limit int) ([]*model.ConfigVersion, error) {
	var all []*model.ConfigVersion
	err := m.state.View(func(tx *store.Tx) error {
		for c, err := range tx.Configs() {
			if err != nil {
				return err
			}
			all = append(all, c)
			if len(all) == limit {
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

// putConfig makes a version the active one. A retried proposal gets the same result as the first
// attempt.
func (s *stage) putConfig(c command.PutConfig) command.Result {
	for _, retained := range s.v.configs {
		if retained.token == c.Token {
			return command.Result{Code: command.CodeOK, Rev: retained.rev}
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
	v.Rev = active + 1
	v.Stamp = s.stamp
	v.Token = c.Token
	s.addValueToHash('k', &v)
	s.recordErr(s.tx.PutConfig(&v))
	s.v.config = &v
	s.v.configs = append(slices.Clip(s.v.configs), newConfigRef(&v))
	if len(s.v.configs) > MaxConfigVersions {
		i := expendableConfig(s.v.configs)
		s.recordErr(s.tx.DeleteConfig(s.v.configs[i].rev))
		s.v.configs = slices.Delete(s.v.configs, i, i+1) // append has copied the slice
	}
	s.change.Config = true
	return command.Result{Code: command.CodeOK, Rev: v.Rev}
}
