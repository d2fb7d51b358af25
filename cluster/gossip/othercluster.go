package gossip

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// sighting records contact with a node of another cluster. The node's ID, Name and Cluster are
// empty if its gossip uses a key that this node does not have.
type sighting struct {
	node                model.OtherClusterNode
	firstSeen, lastSeen time.Time
}

// unreadableGracePeriod is how long a peer's gossip must be unreadable before the peer counts as a
// node of another cluster. A new node has no key yet, but joins within seconds.
const unreadableGracePeriod = 30 * time.Second

func newSighting(m Meta, address string) sighting {
	return sighting{node: model.OtherClusterNode{ID: m.ID, Name: m.Name, Cluster: m.Cluster, Address: address}, lastSeen: time.Now()}
}

// isConfirmed reports whether the node is known to be in another cluster, rather than still
// joining.
func (seen sighting) isConfirmed() bool {
	return seen.node.ID != "" || seen.lastSeen.Sub(seen.firstSeen) >= unreadableGracePeriod
}

const (
	// sightingTTL is how long a node is reported after the last contact. If either node has the
	// other as a peer, they make contact at least every ten seconds.
	sightingTTL = time.Minute
	// maxOtherClusterNodes limits the stored sightings. At the limit, expired ones are deleted.
	maxOtherClusterNodes = 256
)

// sightings is keyed by cluster and node ID, or by address if those are unknown.
type sightings map[string]sighting

// record stores a sighting and reports whether it has just become confirmed.
func (s sightings) record(seen sighting) (newlyConfirmed bool) {
	key := string(seen.node.Cluster) + "/" + string(seen.node.ID)
	if seen.node.ID == "" {
		key = seen.node.Address
	}
	old, known := s[key]
	seen.firstSeen = seen.lastSeen
	if known && seen.lastSeen.Sub(old.lastSeen) <= sightingTTL {
		seen.firstSeen = old.firstSeen
	}
	if !known && len(s) >= maxOtherClusterNodes {
		maps.DeleteFunc(s, func(_ string, old sighting) bool { return seen.lastSeen.Sub(old.lastSeen) > sightingTTL })
	}
	if !known && len(s) >= maxOtherClusterNodes {
		return false
	}
	s[key] = seen
	return seen.isConfirmed() && (!known || !old.isConfirmed())
}

// OtherClusterNodes returns the nodes of other clusters seen within the last minute, ordered by
// name and address. A node whose gossip cannot be decrypted is listed only if it is a configured
// peer.
func (g *Gossip) OtherClusterNodes() []model.OtherClusterNode {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.meta.Cluster == "" {
		return nil // this node may still join any cluster
	}
	now := time.Now()
	found := maps.Clone(g.otherClusters)
	for _, m := range g.members {
		if m.Alive && g.isOtherCluster(m.Meta) {
			found.record(newSighting(m.Meta, m.Address))
		}
	}
	var out []model.OtherClusterNode
	for _, seen := range found {
		if seen.node.Peer = slices.Contains(g.peerAddresses, seen.node.Address); now.Sub(seen.lastSeen) <= sightingTTL && seen.isConfirmed() && seen.node.Cluster != g.meta.Cluster {
			out = append(out, seen.node)
		}
	}
	// A configured peer in another cluster introduces all its members. List only the peer.
	hasPeer := make(map[model.ClusterID]bool)
	for _, seen := range out {
		hasPeer[seen.Cluster] = hasPeer[seen.Cluster] || seen.Peer
	}
	out = slices.DeleteFunc(out, func(seen model.OtherClusterNode) bool { return !seen.Peer && hasPeer[seen.Cluster] })
	slices.SortFunc(out, func(a, b model.OtherClusterNode) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address))
	})
	return out
}

// rejectIfOtherCluster reports whether the node belongs to another cluster, and logs it once if so.
func (g *Gossip) rejectIfOtherCluster(meta Meta, address string) bool {
	g.mu.Lock()
	foreign := meta.ID != g.meta.ID && g.isOtherCluster(meta)
	var toLog []sighting
	if foreign {
		toLog = g.recordSighting(toLog, meta, address)
	}
	ourCluster := g.meta.Cluster
	g.mu.Unlock()
	g.logOtherClusterNodes(ourCluster, toLog)
	return foreign
}

// recordSighting stores a node of another cluster, and appends it to toLog if it is new. The caller
// must hold g.mu.
func (g *Gossip) recordSighting(toLog []sighting, meta Meta, address string) []sighting {
	seen := newSighting(meta, address)
	if !g.otherClusters.record(seen) {
		return toLog
	}
	seen.node.Peer = slices.Contains(g.peerAddresses, address)
	return append(toLog, seen)
}

func (g *Gossip) logOtherClusterNodes(ourCluster model.ClusterID, nodes []sighting) {
	for _, seen := range nodes {
		hint := "give each cluster its own peers and --cluster.label; if the node should join this cluster, start it with an empty data directory"
		if seen.node.Peer {
			hint = "it is a configured peer of this node; to join its cluster, start this node with an empty data directory"
		}
		g.opts.Logger.Error("Refused node of another cluster", slog.Any("node", seen.node.ID), slog.String("name", seen.node.Name), slog.String("address", seen.node.Address),
			slog.Any("its_cluster", seen.node.Cluster), slog.Any("our_cluster", ourCluster), slog.String("next", hint))
	}
}

// recordUnreadable records a peer whose gossip uses an unknown key. It does nothing until this node
// has a cluster.
func (g *Gossip) recordUnreadable(ctx context.Context, address string) {
	ourCluster := g.Meta().Cluster
	if ourCluster == "" {
		return
	}
	seen := newSighting(Meta{}, address)
	if g.opts.Identify != nil {
		seen.node.ID, seen.node.Cluster = g.opts.Identify(ctx, address)
	}
	if seen.node.Cluster == ourCluster || seen.node.Cluster == "" {
		seen.node.ID, seen.node.Cluster = "", "" // not another cluster: one side may have missed a key rotation
	}
	seen.lastSeen = time.Now()
	g.mu.Lock()
	newlyConfirmed := g.otherClusters.record(seen)
	seen.node.Peer = slices.Contains(g.peerAddresses, address)
	g.mu.Unlock()
	switch {
	case !newlyConfirmed:
	case seen.node.ID != "":
		g.logOtherClusterNodes(ourCluster, []sighting{seen})
	default:
		g.opts.Logger.Error("Peer encrypts its gossip with an unknown key", "address", address, "our_cluster", ourCluster,
			"next", "to join the peer's cluster, start this node with an empty data directory; otherwise see `tocsin help security-nodes`")
	}
}
