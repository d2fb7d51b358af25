package gossip

import (
	"bytes"
	"fmt"
	"slices"
)

// SetKeys replaces the encryption keys, of which there must be at least one. The first key encrypts,
// and all keys decrypt. The shared argument indicates that other nodes have the keys too; this node
// starts joining peers only once it is true.
func (g *Gossip) SetKeys(keys [][]byte, shared bool) error {
	g.mu.Lock()
	newlyShared := shared && !g.keysShared
	g.keysShared = shared
	g.mu.Unlock()
	if newlyShared {
		defer g.triggerJoin()
	}
	g.keysMu.Lock()
	defer g.keysMu.Unlock()
	for _, k := range keys {
		if err := g.keyring.AddKey(k); err != nil {
			return fmt.Errorf("add a gossip key: %w", err)
		}
	}
	if err := g.keyring.UseKey(keys[0]); err != nil {
		return fmt.Errorf("use a gossip key: %w", err)
	}
	wanted := func(k []byte) bool {
		return slices.ContainsFunc(keys, func(want []byte) bool { return bytes.Equal(want, k) })
	}
	if !slices.ContainsFunc(g.keyring.GetKeys(), func(k []byte) bool { return !wanted(k) }) {
		return nil
	}
	// In memberlist v0.6.0, removing a key races with readers unless the key is the last one in the
	// ring. UseKey moves a key to the front, so calling it for every wanted key leaves the unwanted
	// ones at the end.
	for _, k := range slices.Backward(keys) {
		if err := g.keyring.UseKey(k); err != nil {
			return fmt.Errorf("use a gossip key: %w", err)
		}
	}
	for _, k := range slices.Backward(g.keyring.GetKeys()) {
		if wanted(k) {
			break
		}
		if err := g.keyring.RemoveKey(k); err != nil {
			return fmt.Errorf("remove a gossip key: %w", err)
		}
	}
	return nil
}

func (g *Gossip) hasSharedKey() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.keysShared
}
