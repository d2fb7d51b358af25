package enroll

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/cluster/nodeauth"
	"tocsin/fsm"
)

// syncInterval is how often Run repeats Sync, which may have failed to save the key.
const syncInterval = time.Minute

// Run calls Sync whenever the replicated records change, and closes the connections that the change
// has made invalid. It returns when ctx ends.
func (m *Manager) Run(ctx context.Context) {
	defer m.opts.Machine.Observe(func(c fsm.Change) {
		if !c.Records {
			return
		}
		select {
		case m.changed <- struct{}{}:
		default:
		}
	})()
	for {
		m.Sync()
		select {
		case <-ctx.Done():
			return
		case <-m.changed:
		case <-time.After(cmp.Or(m.opts.Port.CloseRefused(), syncInterval)):
		}
	}
}

// Sync updates this node's keys from the replicated state.
func (m *Manager) Sync() {
	if c, ok := m.storedCredentials(); ok {
		if err := m.adopt(c); err != nil {
			m.opts.Logger.Error("Failed to update the cluster key; will retry", "err", err)
		}
	}
}

// adopt starts to use c for TLS and gossip, and saves it.
func (m *Manager) adopt(c nodeauth.Credentials) error {
	return errors.Join(m.opts.Trust.Adopt(c), m.applyGossipKeys())
}

// applyGossipKeys passes the current keys to gossip.
func (m *Manager) applyGossipKeys() error {
	report := m.opts.Trust.Credentials().Ring.Report()
	if g := m.opts.Peers.Gossip(); g != nil {
		if err := g.SetKeys(m.opts.Trust.GossipKeys()); err != nil {
			return err
		}
	}
	m.applied.Store(&report)
	return nil
}

// ForgetKey deletes the key of an aborted bootstrap from memory and disk.
func (m *Manager) ForgetKey() error {
	m.opts.Trust.Forget()
	err := os.Remove(filepath.Join(m.opts.DataDir, datadir.CredentialsFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, m.applyGossipKeys())
}
