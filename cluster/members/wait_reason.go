package members

import (
	"slices"
	"sync"

	"tocsin/cluster/gossip"
	"tocsin/cluster/pki"
)

// waitReason explains why a node has no cluster. The event field completes the sentence "the node
// is waiting for …". The advice field is an optional hint for the operator. The zero value means
// that the node is not waiting.
type waitReason struct{ event, advice string }

func waitFor(err error) waitReason {
	if err == nil {
		return waitReason{}
	}
	return waitReason{err.Error(), pki.Hint(err)}
}

// waitState holds the current waitReason.
type waitState struct {
	mu      sync.Mutex // guards the fields below
	reason  waitReason
	removed bool // whether the node was removed from its cluster
}

func (w *waitState) set(reason waitReason, removed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reason, w.removed = reason, removed
}

// WasRemoved reports whether this node has learned that it was removed from its cluster.
func (m *Manager) WasRemoved() bool {
	m.waiting.mu.Lock()
	defer m.waiting.mu.Unlock()
	return m.waiting.removed
}

// WaitingFor returns the event that this node is waiting for while it has no cluster, and advice
// for the operator. Both are empty if the node is not waiting.
func (m *Manager) WaitingFor() (event, advice string) {
	m.waiting.mu.Lock()
	defer m.waiting.mu.Unlock()
	return m.waiting.reason.event, m.waiting.reason.advice
}

// SeesCluster reports whether there is a cluster that this node might join. That is the case if a
// peer recently had a cluster, or if another node of this node's former cluster is alive.
func (m *Manager) SeesCluster() bool {
	ownCluster := m.identity.Get().Cluster
	return m.discovery.sawCluster() ||
		ownCluster != "" && slices.ContainsFunc(m.peers.Members(), func(p gossip.Member) bool { return p.Alive && !p.Self && p.Meta.Cluster == ownCluster })
}
