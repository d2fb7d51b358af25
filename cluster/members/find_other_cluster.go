package members

import (
	"cmp"
	"context"
	"slices"
	"time"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/clock"
	"tocsin/cluster/datadir"
	"tocsin/cluster/gossip"
)

// OtherCluster is a cluster that some of this node's configured peers belong to.
type OtherCluster struct {
	// Addresses lists those peers.
	Addresses []string
	// MayJoinUs is set if that cluster is a single node that, by the same rule, chooses this node's
	// cluster. It does so only if it has this node among its peers and joins automatically.
	MayJoinUs bool
}

// FindOtherCluster returns the cluster that this node should join. It returns false unless this
// node is the only member of its own cluster, and a configured peer belongs to another. Only in
// that case does it contact other nodes.
//
// All nodes prefer the same cluster, so that several single nodes end in one cluster.
func (m *Manager) FindOtherCluster(ctx context.Context) (other OtherCluster, ok bool) {
	if m.peers.Gossip() == nil || !m.IsAlone() {
		return other, false
	}
	self := m.Describe()
	found := m.peersInOtherClusters(ctx)
	if len(found) == 0 {
		return other, false
	}
	slices.SortFunc(found, func(a, b bootstrap.Peer) int { return comparePreference(a.Node, b.Node) })
	for _, p := range found {
		if p.Node.Cluster == found[0].Node.Cluster {
			other.Addresses = append(other.Addresses, p.Address)
		}
	}
	other.MayJoinUs = comparePreference(self, found[0].Node) < 0
	return other, true
}

// comparePreference orders nodes by how much their cluster deserves to be kept. The largest cluster
// comes first. Among equals the lowest name does, because pod 0 outlives every change of scale.
func comparePreference(a, b bootstrap.Node) int {
	return cmp.Or(cmp.Compare(b.Members, a.Members), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Cluster, b.Cluster))
}

// strandedDelay is how long a member must be stranded before AwaitStranded returns.
const strandedDelay = time.Minute

// AwaitStranded blocks until this member is stranded, and returns false if ctx ends first. A member
// is stranded if its cluster lives on under another ID: it has no quorum although all peerCount
// configured peers are running, and one of them is in a cluster that began from this cluster's
// state. That happens when a StatefulSet is scaled from three replicas to one, and then to two.
func (m *Manager) AwaitStranded(ctx context.Context, peerCount int) bool {
	for since := time.Now(); clock.Sleep(ctx, slowDiscoveryInterval); {
		if !m.isStranded(ctx, peerCount) {
			since = time.Now()
		} else if time.Since(since) >= strandedDelay {
			return true
		}
	}
	return false
}

func (m *Manager) isStranded(ctx context.Context, peerCount int) bool {
	if m.peers.Gossip() == nil || m.raft.HasQuorum() || !m.raft.IsMember() || m.IsAlone() {
		return false
	}
	ownCluster, outside := m.identity.Get().Cluster, m.peersInOtherClusters(ctx)
	running := len(outside)
	for _, member := range m.peers.Members() {
		if !member.Alive || member.Meta.Cluster != ownCluster {
			continue
		}
		if member.Meta.Has(gossip.FlagQuorum) {
			return false
		}
		running++
	}
	return running >= peerCount && slices.ContainsFunc(outside, func(p bootstrap.Peer) bool {
		return p.Trusted && slices.Contains(p.Node.Origins, ownCluster)
	})
}

// peersInOtherClusters queries the configured peers that gossip has found to be in another cluster.
func (m *Manager) peersInOtherClusters(ctx context.Context) (found []bootstrap.Peer) {
	for _, sighted := range m.peers.Gossip().OtherClusterNodes() {
		if !sighted.Peer || slices.ContainsFunc(found, func(p bootstrap.Peer) bool { return p.Address == sighted.Address }) {
			continue
		}
		if p := m.describeOutsider(ctx, sighted.Address); p.Err == nil && p.Node.Cluster != "" && p.Node.Cluster != m.identity.Get().Cluster {
			found = append(found, p)
		}
	}
	return found
}

// describeOutsider asks a node of another cluster to describe itself.
func (m *Manager) describeOutsider(ctx context.Context, address string) bootstrap.Peer {
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	p := bootstrap.Peer{Address: address}
	if !m.ca.IsDisabled() {
		p.Node, p.Trusted, p.Err = m.enroller.Describe(ctx, address)
		return p
	}
	client := m.guestClient(datadir.NewNodeID(), m.ca.Trust())
	defer client.Close()
	p.Node, p.Err = describeNode(ctx, client, address)
	p.Trusted = p.Err == nil // the TLS handshake has verified the operator's certificate
	return p
}
