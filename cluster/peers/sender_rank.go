package peers

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

// candidates holds the nodes that may send notifications. It is recomputed on every change, so that
// Rank only has to hash.
type candidates struct {
	senders      []model.NodeID
	includesSelf bool           // whether this node is one of senders
	rankOffset   int            // number of nodes that rank before all senders
	voters       []model.NodeID // from the Raft configuration
}

// Rank returns this node's zero-based position in the sending order for the given key, and the
// number of nodes in that order. Nodes with the same view of the cluster compute the same order
// (I10).
//
// If this node has a quorum, the senders are the reachable voters that also have a quorum and run
// the current configuration. If there are no such voters, all reachable voters are senders.
//
// If this node has no quorum, the senders are the reachable nodes that also lack a quorum. They
// rank after the nodes that report a quorum.
//
// In both cases, a node that is not a sender ranks last.
func (ps *Peers) Rank(key model.DeliveryKey) (rank, total int) {
	return ps.rankIn(ps.ranks.Load(), key)
}

// FallbackRank returns this node's position in the order for sending without a claim. Unlike Rank,
// it counts nodes that have just lost or regained the quorum. So nodes agree on it even if they
// disagree about the quorum, as they do on slow disks and while a partition heals.
func (ps *Peers) FallbackRank(key model.DeliveryKey) int {
	rank, _ := ps.rankIn(ps.fallback.Load(), key)
	return rank
}

func (ps *Peers) rankIn(c *candidates, key model.DeliveryKey) (rank, total int) {
	if len(c.senders) <= 1 && c.includesSelf {
		return c.rankOffset, c.rankOffset + 1
	}
	ownWeight := weight(ps.self, key)
	for _, id := range c.senders {
		if id == ps.self {
			continue
		}
		if w := weight(id, key); !c.includesSelf || w > ownWeight || w == ownWeight && id < ps.self {
			rank++
		}
	}
	total = len(c.senders)
	if !c.includesSelf {
		total++
	}
	return c.rankOffset + rank, c.rankOffset + total
}

// First returns the node that has rank 0 for the key. It returns "" if this node has no quorum and
// others have one.
func (ps *Peers) First(key model.DeliveryKey) model.NodeID {
	c := ps.ranks.Load()
	if c.rankOffset > 0 || len(c.senders) == 0 {
		return ""
	}
	return slices.MaxFunc(c.senders, func(a, b model.NodeID) int {
		return cmp.Or(cmp.Compare(weight(a, key), weight(b, key)), cmp.Compare(b, a))
	})
}

// weight returns the rendezvous hash of a node and a key. The node with the highest weight sends
// first.
func weight(id model.NodeID, key model.DeliveryKey) uint64 {
	var d xxhash.Digest
	d.Reset()
	for _, s := range []string{string(id), key.Group, key.Receiver, key.Integration} {
		_, _ = d.WriteString(s)
		_, _ = d.Write([]byte{0xff})
	}
	return d.Sum64()
}

func (ps *Peers) refreshRanks() {
	next := &candidates{voters: ps.opts.Raft.Voters()}
	fallback, alive := next, ps.aliveSenders()
	if ps.opts.Raft.HasQuorum() {
		voters := slices.DeleteFunc(slices.Clone(alive), func(m gossip.Meta) bool {
			return !slices.Contains(next.voters, m.ID)
		})
		working := slices.DeleteFunc(slices.Clone(voters), func(m gossip.Meta) bool { return m.Has(gossip.FlagStorageFailed) })
		fallback = &candidates{senders: ids(working)}
		fallback.includesSelf = slices.Contains(fallback.senders, ps.self)
		voters = slices.DeleteFunc(voters, func(m gossip.Meta) bool { return m.Has(gossip.FlagSilent) })
		current := currentRev(ps.opts.Machine)
		next.senders = ids(slices.DeleteFunc(slices.Clone(voters), func(m gossip.Meta) bool {
			return m.ConfigRev != current || m.Flags&(gossip.FlagStorageFailed|gossip.FlagDegraded) != 0
		}))
		if len(next.senders) == 0 {
			next.senders = ids(voters)
		}
	} else {
		if _, elsewhere := ps.quorumElsewhere(); elsewhere {
			degraded := slices.DeleteFunc(slices.Clone(alive), func(m gossip.Meta) bool { return !m.Has(gossip.FlagDegraded) })
			next.rankOffset = len(alive) - len(degraded)
			alive = degraded
		}
		next.senders = ids(alive)
	}
	if len(next.senders) == 0 {
		next.senders = []model.NodeID{ps.self}
	}
	next.includesSelf = slices.Contains(next.senders, ps.self)
	ps.ranks.Store(next)
	ps.fallback.Store(fallback)
}

// aliveSenders returns the metadata of the live nodes that may send. It leaves out nodes that are
// starting, stopping or not in a cluster yet.
func (ps *Peers) aliveSenders() []gossip.Meta {
	ownMeta := ps.Meta()
	var out []gossip.Meta
	if maySend(ownMeta) {
		out = append(out, ownMeta)
	}
	for _, m := range ps.Members() {
		if m.Alive && !m.Self && maySend(m.Meta) && m.Meta.Cluster != "" {
			out = append(out, m.Meta)
		}
	}
	return out
}

func maySend(m gossip.Meta) bool {
	return !m.Has(gossip.FlagDraining) && (!m.Has(gossip.FlagSilent) || m.Has(gossip.FlagBehind))
}

func ids(metas []gossip.Meta) []model.NodeID {
	out := make([]model.NodeID, len(metas))
	for i, m := range metas {
		out[i] = m.ID
	}
	return out
}
