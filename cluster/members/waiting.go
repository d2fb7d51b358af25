package members

import (
	"slices"
	"sync"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/gossip"
	"tocsin/cluster/pki"
)

// waitReason is what a node without a cluster waits for (on), and what an operator can do about it (next,
// may be empty). The zero value means that the node does not wait.
type waitReason struct{ event, advice string }

func waitFor(err error) waitReason {
	if err == nil {
		return waitReason{}
	}
	return waitReason{err.Error(), pki.Next(err)}
}

// waitState holds the reason why a node has no cluster.
type waitState struct {
	mu      sync.Mutex // guards the rest
	reason  waitReason
	removed bool // it was a member
}

func (w *waitState) set(reason waitReason, removed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reason, w.removed = reason, removed
}

// WasRemoved reports whether this node has found out that it was removed from its cluster.
func (m *Manager) WasRemoved() bool {
	m.waiting.mu.Lock()
	defer m.waiting.mu.Unlock()
	return m.waiting.removed
}

// WaitingFor returns the event that a node without a cluster waits for, and advice for the operator.
// Both are empty if the node is not waiting.
func (m *Manager) WaitingFor() (event, advice string) {
	m.waiting.mu.Lock()
	defer m.waiting.mu.Unlock()
	return m.waiting.reason.event, m.waiting.reason.advice
}

// SeesCluster reports whether a peer has a cluster, or a node of this node's former cluster is alive.
func (m *Manager) SeesCluster() bool {
	own := m.identity.Get().Cluster
	return slices.ContainsFunc(m.bootstrapView().Peers, func(p bootstrap.Peer) bool { return p.Node.Cluster != "" }) ||
		own != "" && slices.ContainsFunc(m.peers.Members(), func(p gossip.Member) bool { return p.Alive && !p.Self && p.Meta.Cluster == own })
}
