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
	node        model.OtherClusterNode
	first, last time.Time
}

// unreadableGracePeriod is how long a peer's gossip must be unreadable before the peer counts as a
// node of another cluster. A new node has no key yet, but joins within seconds.
const unreadableGracePeriod = 30 * time.Second

func newSighting(m Meta, address string) sighting {
	return sighting{node: model.OtherClusterNode{ID: m.ID, Name: m.Name, Cluster: m.Cluster, Address: address}, last: time.Now()}
}

// isConfirmed reports whether the node is known to be in another cluster, rather than still
// joining.
func (f sighting) isConfirmed() bool {
	return f.node.ID != "" || f.last.Sub(f.first) >= unreadableGracePeriod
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

// record stores f and reports whether it has just become confirmed.
func (fs sightings) record(f sighting) (first bool) {
	key := string(f.node.Cluster) + "/" + string(f.node.ID)
	if f.node.ID == "" {
		key = f.node.Address
	}
	old, known := fs[key]
	f.first = f.last
	if known && f.last.Sub(old.last) <= sightingTTL {
		f.first = old.first
	}
	if !known && len(fs) >= maxOtherClusterNodes {
		maps.DeleteFunc(fs, func(_ string, old sighting) bool { return f.last.Sub(old.last) > sightingTTL })
	}
	if !known && len(fs) >= maxOtherClusterNodes {
		return false
	}
	fs[key] = f
	return f.isConfirmed() && (!known || !old.isConfirmed())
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
	for _, f := range found {
		if f.node.Peer = slices.Contains(g.initial, f.node.Address); now.Sub(f.last) <= sightingTTL && f.isConfirmed() && f.node.Cluster != g.meta.Cluster {
			out = append(out, f.node)
		}
	}
	// A configured peer in another cluster introduces all its members. List only the peer.
	hasPeer := make(map[model.ClusterID]bool)
	for _, f := range out {
		hasPeer[f.Cluster] = hasPeer[f.Cluster] || f.Peer
	}
	out = slices.DeleteFunc(out, func(f model.OtherClusterNode) bool { return !f.Peer && hasPeer[f.Cluster] })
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
	own := g.meta.Cluster
	g.mu.Unlock()
	g.logOtherClusterNodes(own, toLog)
	return foreign
}

// recordSighting stores a node of another cluster, and appends it to toLog if it is new. The caller
// must hold g.mu.
func (g *Gossip) recordSighting(toLog []sighting, meta Meta, address string) []sighting {
	f := newSighting(meta, address)
	if !g.otherClusters.record(f) {
		return toLog
	}
	f.node.Peer = slices.Contains(g.initial, address)
	return append(toLog, f)
}

func (g *Gossip) logOtherClusterNodes(own model.ClusterID, nodes []sighting) {
	for _, f := range nodes {
		hint := "give each cluster its own peers and --cluster.label; if the node should join this cluster, start it with an empty data directory"
		if f.node.Peer {
			hint = "it is a configured peer of this node; to join its cluster, start this node with an empty data directory"
		}
		g.opts.Logger.Error("Refused node of another cluster", slog.Any("node", f.node.ID), slog.String("name", f.node.Name), slog.String("address", f.node.Address),
			slog.Any("its_cluster", f.node.Cluster), slog.Any("our_cluster", own), slog.String("next", hint))
	}
}

// recordUnreadable records a peer whose gossip uses an unknown key. It does nothing until this node
// has a cluster.
func (g *Gossip) recordUnreadable(ctx context.Context, address string) {
	own := g.Meta().Cluster
	if own == "" {
		return
	}
	f := newSighting(Meta{}, address)
	if g.opts.Identify != nil {
		f.node.ID, f.node.Cluster = g.opts.Identify(ctx, address)
	}
	if f.node.Cluster == own || f.node.Cluster == "" {
		f.node.ID, f.node.Cluster = "", "" // not another cluster: one side may have missed a key rotation
	}
	f.last = time.Now()
	g.mu.Lock()
	first := g.otherClusters.record(f)
	f.node.Peer = slices.Contains(g.initial, address)
	g.mu.Unlock()
	switch {
	case !first:
	case f.node.ID != "":
		g.logOtherClusterNodes(own, []sighting{f})
	default:
		g.opts.Logger.Error("Peer encrypts its gossip with an unknown key", "address", address, "our_cluster", own,
			"next", "to join the peer's cluster, start this node with an empty data directory; otherwise see `tocsin help security-nodes`")
	}
}
