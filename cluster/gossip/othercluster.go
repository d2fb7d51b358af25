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

// metNode is a node of another cluster. Its ID, Name and Cluster are empty if its gossip is
// encrypted with a key that this node does not have.
type metNode struct {
	model.OtherClusterNode
	first, last time.Time // when it was met
}

// confirmUnreadableAfter is how long the gossip of a peer must be unreadable before the peer
// counts as a node of another cluster. A node without a cluster has no key yet; it joins
// within seconds.
const confirmUnreadableAfter = 30 * time.Second

// met is a node that was met now.
func met(m Meta, address string) metNode {
	return metNode{OtherClusterNode: model.OtherClusterNode{ID: m.ID, Name: m.Name, Cluster: m.Cluster, Address: address}, last: time.Now()}
}

// isConfirmed reports whether it counts as a node of another cluster.
func (f metNode) isConfirmed() bool {
	return f.ID != "" || f.last.Sub(f.first) >= confirmUnreadableAfter
}

const (
	// forgetOtherAfter is how long a node counts after it was last met. If one of the two has the
	// other as a peer, they meet every ten seconds at the least.
	forgetOtherAfter = time.Minute
	// maxOtherClusterNodes bounds how many are remembered. Beyond it, expired ones are deleted.
	maxOtherClusterNodes = 256
)

// otherClusterNodes has the nodes of other clusters by cluster and ID, or by address if
// those are not known.
type otherClusterNodes map[string]metNode

// record stores a node, and reports whether it now counts for the first time.
func (fs otherClusterNodes) record(f metNode) (first bool) {
	key := string(f.Cluster) + "/" + string(f.ID)
	if f.ID == "" {
		key = f.Address
	}
	old, known := fs[key]
	f.first = f.last
	if known && f.last.Sub(old.last) <= forgetOtherAfter {
		f.first = old.first
	}
	if !known && len(fs) >= maxOtherClusterNodes {
		maps.DeleteFunc(fs, func(_ string, old metNode) bool { return f.last.Sub(old.last) > forgetOtherAfter })
	}
	if !known && len(fs) >= maxOtherClusterNodes {
		return false
	}
	fs[key] = f
	return f.isConfirmed() && (!known || !old.isConfirmed())
}

// OtherClusterNodes returns the nodes of other clusters that were met within the last minute,
// by name and address. A node whose gossip cannot be read is listed only if it is a peer.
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
			found.record(met(m.Meta, m.Address))
		}
	}
	var out []model.OtherClusterNode
	for _, f := range found {
		if f.Peer = slices.Contains(g.initial, f.Address); now.Sub(f.last) <= forgetOtherAfter && f.isConfirmed() && f.Cluster != g.meta.Cluster {
			out = append(out, f.OtherClusterNode)
		}
	}
	// A peer of another cluster brings its whole cluster along: list the peer only.
	called := make(map[model.ClusterID]bool)
	for _, f := range out {
		called[f.Cluster] = called[f.Cluster] || f.Peer
	}
	out = slices.DeleteFunc(out, func(f model.OtherClusterNode) bool { return !f.Peer && called[f.Cluster] })
	slices.SortFunc(out, func(a, b model.OtherClusterNode) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address))
	})
	return out
}

// refuse reports whether the node belongs to another cluster, and logs that once.
func (g *Gossip) refuse(meta Meta, address string) bool {
	g.mu.Lock()
	foreign := meta.ID != g.meta.ID && g.isOtherCluster(meta)
	var toLog []metNode
	if foreign {
		toLog = g.recordOther(toLog, meta, address)
	}
	own := g.meta.Cluster
	g.mu.Unlock()
	g.logOtherClusterNodes(own, toLog)
	return foreign
}

// recordOther stores a node of another cluster, and appends it to those to log if it is new. g.mu
// is held.
func (g *Gossip) recordOther(toLog []metNode, meta Meta, address string) []metNode {
	f := met(meta, address)
	if !g.otherClusters.record(f) {
		return toLog
	}
	f.Peer = slices.Contains(g.initial, address)
	return append(toLog, f)
}

func (g *Gossip) logOtherClusterNodes(own model.ClusterID, met []metNode) {
	for _, f := range met {
		next := "give each cluster its own peers and --cluster.label; if it was to join this one, start it with an empty data folder"
		if f.Peer {
			next = "this node was given it as a peer: to join its cluster, start this node with an empty data folder"
		}
		g.opts.Logger.Error("refused a node of another cluster", slog.Any("node", f.ID), slog.String("name", f.Name), slog.String("address", f.Address),
			slog.Any("its_cluster", f.Cluster), slog.Any("our_cluster", own), slog.String("next", next))
	}
}

// recordUnreadable stores a peer whose gossip is encrypted with a key that this node, a
// member of a cluster, does not have.
func (g *Gossip) recordUnreadable(ctx context.Context, address string) {
	own := g.Meta().Cluster
	if own == "" {
		return
	}
	f := met(Meta{}, address)
	if g.opts.Identify != nil {
		f.ID, f.Cluster = g.opts.Identify(ctx, address)
	}
	if f.Cluster == own || f.Cluster == "" {
		f.ID, f.Cluster = "", "" // same cluster: one of the two has missed a change of keys
	}
	f.last = time.Now()
	g.mu.Lock()
	first := g.otherClusters.record(f)
	f.Peer = slices.Contains(g.initial, address)
	g.mu.Unlock()
	switch {
	case !first:
	case f.ID != "":
		g.logOtherClusterNodes(own, []metNode{f})
	default:
		g.opts.Logger.Error("a peer encrypts its gossip with another key", "address", address, "our_cluster", own,
			"next", "if it is of another cluster that this node is to join, start this node with an empty data folder; if not, see `tocsin help security-nodes`")
	}
}
