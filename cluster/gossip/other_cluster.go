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
// node of another cluster. A new node's gossip is unreadable too, but only for the few seconds
// until it joins and gets the key.
const unreadableGracePeriod = 30 * time.Second

func newSighting(m Meta, address string) sighting {
	return sighting{node: model.OtherClusterNode{ID: m.ID, Name: m.Name, Cluster: m.Cluster, Address: address}, lastSeen: time.Now()}
}

// isConfirmed reports whether the node is known to be in another cluster, rather than still
// joining.
func (contact sighting) isConfirmed() bool {
	return contact.node.ID != "" || contact.lastSeen.Sub(contact.firstSeen) >= unreadableGracePeriod
}

const (
	// sightingTTL is how long a node is reported after the last contact. If either node lists the
	// other as a peer, they make contact at least every ten seconds.
	sightingTTL = time.Minute
	// maxOtherClusterNodes limits the stored sightings. At the limit, expired ones are deleted.
	maxOtherClusterNodes = 256
)

// sightings is keyed by cluster and node ID, or by address if those are unknown.
type sightings map[string]sighting

// record stores a sighting and reports whether it has just become confirmed.
func (s sightings) record(contact sighting) (newlyConfirmed bool) {
	key := string(contact.node.Cluster) + "/" + string(contact.node.ID)
	if contact.node.ID == "" {
		key = contact.node.Address
	}
	old, known := s[key]
	contact.firstSeen = contact.lastSeen
	if known && contact.lastSeen.Sub(old.lastSeen) <= sightingTTL {
		contact.firstSeen = old.firstSeen
	}
	if !known && len(s) >= maxOtherClusterNodes {
		maps.DeleteFunc(s, func(_ string, old sighting) bool { return contact.lastSeen.Sub(old.lastSeen) > sightingTTL })
	}
	if !known && len(s) >= maxOtherClusterNodes {
		return false
	}
	s[key] = contact
	return contact.isConfirmed() && (!known || !old.isConfirmed())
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
		} else if m.Alive && m.Meta.Cluster != "" && !m.Self {
			// The node at this address has joined this cluster since it was seen.
			maps.DeleteFunc(found, func(_ string, contact sighting) bool { return contact.node.Address == m.Address })
		}
	}
	var out []model.OtherClusterNode
	for _, contact := range found {
		contact.node.Peer = slices.Contains(g.peerAddresses, contact.node.Address)
		if now.Sub(contact.lastSeen) <= sightingTTL && contact.isConfirmed() && contact.node.Cluster != g.meta.Cluster {
			out = append(out, contact.node)
		}
	}
	// Joining a configured peer in another cluster reveals all members of that cluster. List only
	// the configured peer.
	hasPeer := make(map[model.ClusterID]bool)
	for _, contact := range out {
		hasPeer[contact.Cluster] = hasPeer[contact.Cluster] || contact.Peer
	}
	out = slices.DeleteFunc(out, func(contact model.OtherClusterNode) bool { return !contact.Peer && hasPeer[contact.Cluster] })
	slices.SortFunc(out, func(a, b model.OtherClusterNode) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address))
	})
	return out
}

// forgetSightingsOf deletes the sightings from before a lost member joined. OtherClusterNodes hides
// them only while the member is alive. The caller must hold g.mu.
func (g *Gossip) forgetSightingsOf(m *Member) {
	maps.DeleteFunc(g.otherClusters, func(_ string, contact sighting) bool {
		return contact.node.Address == m.Address && (contact.node.ID == "" || m.Meta.Cluster == g.meta.Cluster)
	})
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
	contact := newSighting(meta, address)
	if !g.otherClusters.record(contact) {
		return toLog
	}
	contact.node.Peer = slices.Contains(g.peerAddresses, address)
	return append(toLog, contact)
}

func (g *Gossip) logOtherClusterNodes(ourCluster model.ClusterID, nodes []sighting) {
	for _, contact := range nodes {
		hint := "give each cluster its own peers and --cluster.label; " +
			"to merge them, run `tocsin raft join` on each node of the cluster whose configuration you give up"
		if contact.node.Peer {
			hint = "it is a configured peer of this node; " +
				"to merge the clusters, run `tocsin raft join` on each node of the cluster whose configuration you give up"
		}
		g.opts.Logger.Error("Refused node of another cluster",
			slog.Any("node", contact.node.ID), slog.String("name", contact.node.Name), slog.String("address", contact.node.Address),
			slog.Any("its_cluster", contact.node.Cluster), slog.Any("our_cluster", ourCluster), slog.String("next", hint))
	}
}

// recordUnreadable records a peer whose gossip uses an unknown key. It does nothing while either node
// has no cluster, because a node gets the key only when it joins.
func (g *Gossip) recordUnreadable(ctx context.Context, address string) {
	ourCluster := g.Meta().Cluster
	if ourCluster == "" {
		return
	}
	contact := newSighting(Meta{}, address)
	if g.opts.Identify != nil {
		contact.node.ID, contact.node.Cluster = g.opts.Identify(ctx, address)
	}
	if contact.node.ID != "" && contact.node.Cluster == "" {
		return
	}
	if contact.node.Cluster == ourCluster {
		contact.node.ID, contact.node.Cluster = "", "" // possibly our own cluster, if one side missed a key rotation
	}
	contact.lastSeen = time.Now()
	g.mu.Lock()
	newlyConfirmed := g.otherClusters.record(contact)
	contact.node.Peer = slices.Contains(g.peerAddresses, address)
	g.mu.Unlock()
	switch {
	case !newlyConfirmed:
	case contact.node.ID != "":
		g.logOtherClusterNodes(ourCluster, []sighting{contact})
	default:
		g.opts.Logger.Error("Peer encrypts its gossip with an unknown key", "address", address, "our_cluster", ourCluster,
			"next", "see `tocsin help security-nodes`")
	}
}
