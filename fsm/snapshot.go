package fsm

import (
	"io"
	"slices"

	"tocsin/fsm/model"
	"tocsin/store"
)

// fullChange returns a Change that covers every possible difference between two views.
func fullChange(before, after *View) Change {
	c := Change{Index: after.index, Config: true, Nodes: true, Records: true, Restored: true}
	for _, v := range []*View{before, after} {
		for e := range v.Entries() {
			c.Keys = append(c.Keys, e.Key)
		}
	}
	slices.SortFunc(c.Keys, model.DeliveryKey.Compare)
	c.Keys = slices.Compact(c.Keys)
	return c
}

// Snapshot is a consistent view of the state file at one log index. It must be released.
type Snapshot struct{ pinned *store.Snapshot }

// Snapshot pins the current state, so that it can be written out while the Machine keeps applying.
func (m *Machine) Snapshot() (*Snapshot, error) {
	pinned, err := m.state.Snapshot()
	if err != nil {
		return nil, err
	}
	return &Snapshot{pinned}, nil
}

// Index returns the index of the last log entry in the snapshot.
func (s *Snapshot) Index() uint64 { return s.pinned.Meta().Index }

// Term returns the term of the entry at Index.
func (s *Snapshot) Term() uint64 { return s.pinned.Meta().Term }

// WriteTo writes the snapshot to w. Equal states produce equal bytes on every node.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) { return s.pinned.WriteTo(w) }

// Release frees the snapshot. It may be called more than once.
func (s *Snapshot) Release() {
	// Ending a read transaction fails only if it has already ended.
	_ = s.pinned.Release()
}

// Restore replaces the state with the snapshot in r, and notifies waiters and observers. On error,
// the old state remains in use. It returns the errors of [store.State.Restore], command.ErrTooNew
// or ErrClosed.
func (m *Machine) Restore(r io.Reader) error {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	if m.closed.Load() {
		return ErrClosed
	}
	var v *View
	err := m.state.Restore(r, func(tx *store.Tx) (err error) {
		v, err = m.load(tx)
		return err
	})
	if err != nil {
		return err
	}
	m.checksums.reset(v)
	m.publish(v, fullChange(m.view.Load(), v))
	m.logger.Info("Restored state from snapshot", "index", v.index, "cluster", string(v.cluster))
	return nil
}
