package peers

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/gossip"
	"tocsin/cluster/incarnation"
	"tocsin/fsm/model"
)

// incarnationOf returns the incarnation of a gossip member, and how it relates to this node's
// current incarnation. The relation is IncarnationSame if m is not a member of this cluster.
func (sd *splitDetector) incarnationOf(current incarnation.Record, m *gossip.Member) (incarnation.Incarnation, model.Relation) {
	if m.Meta.Incarnation == "" && current.Incarnation.IsFirst() {
		return incarnation.Incarnation{}, model.IncarnationSame
	}
	member := m.Meta.Flags&(gossip.FlagQuorum|gossip.FlagDegraded) != 0
	if m.Self || m.Meta.Cluster == "" || m.Meta.Cluster != sd.ps.opts.Identity.Get().Cluster || !member {
		return incarnation.Incarnation{}, model.IncarnationSame
	}
	theirs, err := incarnation.Decode(m.Meta.Incarnation)
	switch {
	case err != nil:
		return theirs, model.IncarnationUnrelated
	case m.Meta.Incarnation == "" && (sd.ps.isMember(m.Meta.ID) || !m.Meta.Has(gossip.FlagQuorum) && !slices.Contains(current.LeftBehind, m.Meta.ID)):
		return current.Incarnation, model.IncarnationSame // a member that has not applied the record yet, or a removed node
	}
	return theirs, current.Incarnation.RelationOf(theirs)
}

// quorumInOtherIncarnation reports whether a node of another incarnation has a quorum, and when
// that node was last seen alive. The node can notify about this node's alerts only if it receives
// them. It therefore counts only if it has recently sent a hello; being reachable by gossip is not
// enough.
func (sd *splitDetector) quorumInOtherIncarnation() (contact time.Time, ok bool) {
	current, known := sd.ps.currentIncarnation()
	if !known {
		return time.Time{}, false
	}
	for _, m := range sd.ps.Members() {
		if _, relation := sd.incarnationOf(current, &m); relation == model.IncarnationSame || !m.Alive || !m.Meta.Has(gossip.FlagQuorum) || !sd.hasRecentHello(m.Meta.ID) {
			continue
		}
		if at := sd.ps.lastContact(m); at.After(contact) {
			contact, ok = at, true
		}
	}
	return contact, ok
}

// retire takes this node out of Raft, because its cluster was recovered without it.
func (sd *splitDetector) retire(newer sighting) {
	if !sd.ps.supersededBy.CompareAndSwap(nil, &newer) {
		return
	}
	current, _ := sd.ps.currentIncarnation()
	sd.ps.log.Error("Cluster was recovered without this node; leaving Raft and notifying only while no other node is reachable",
		"incarnation", current.Incarnation.String(), "newer_incarnation", newer.Incarnation.String(),
		"node", newer.ID, "address", cmp.Or(sd.ps.Address(newer.ID), newer.Address),
		"hint", "stop this node, run `tocsin raft recover --rejoin`, and start it with --cluster.peer set to a node of the newer incarnation")
	sd.ps.opts.Raft.Retire(errLeftBehind)
}

// sighting describes a node that has this node's cluster ID but is in a different Raft group. There
// are two possible causes. In the first, a recovery left out one of the two nodes, so their
// incarnations differ. In the second, data directories were copied. Both nodes then have a quorum,
// but neither is a member of the other's cluster.
type sighting struct {
	ID   model.NodeID
	Name string
	// Address is the node's Raft address, or the address that it connected from.
	Address     string
	Incarnation incarnation.Incarnation
	// Relation compares the other node's incarnation with this node's. It is IncarnationSame for
	// copied data directories.
	Relation model.Relation
	// Quorum is set if the node reports a quorum.
	Quorum bool

	byHello bool // seen in a hello, which carries less information than gossip
}

func (v *sighting) status() model.SplitClusterNode {
	return model.SplitClusterNode{
		ID: v.ID, Name: v.Name, Address: v.Address, Relation: v.Relation, Quorum: v.Quorum,
		Incarnation: model.Incarnation{Number: v.Incarnation.Number(), Begun: model.At(v.Incarnation.StartedAt())},
	}
}

// splitDetector tracks the recently seen nodes of a second cluster with the same ID.
type splitDetector struct {
	ps *Peers

	mu   sync.Mutex // guards byID
	byID map[model.NodeID]*splitNode
}

// splitNode is the latest sighting of a node, with the times at which the node was first seen, last
// seen and last logged. helloAt is the time of its last hello, or zero if it was seen only in
// gossip.
type splitNode struct {
	latest                                     sighting
	firstSeenAt, lastSeenAt, loggedAt, helloAt time.Time
}

const (
	// splitConfirmDelay is how long a node of the same incarnation must appear to be in a second
	// cluster before it is reported. The delay is needed because a node that is being added or
	// removed briefly looks the same.
	//
	// If gossip shows a node of a newer incarnation, this node also waits this long for that node's
	// hello before it logs an error.
	splitConfirmDelay = 10 * time.Second
	// splitNodeTTL is how long a node is remembered after it was last seen.
	splitNodeTTL = 15 * time.Second
	// splitLogInterval is how often each node is logged.
	splitLogInterval = 10 * time.Minute
	maxSplitNodes    = 64
)

// record stores a sighting. A hello from a newer incarnation makes this node retire. A sighting in
// gossip is not enough for that, for two reasons: gossip reports nodes for a while after they are
// gone, and this node may be unable to send its alerts to a node that it sees only in gossip.
func (sd *splitDetector) record(v sighting) {
	if v.Relation == model.IncarnationNewer && v.byHello {
		sd.retire(v)
	}
	sd.mu.Lock()
	defer sd.mu.Unlock()
	m, now := sd.byID[v.ID], time.Now()
	switch {
	case m == nil && len(sd.byID) >= maxSplitNodes:
		return
	case m == nil:
		m = &splitNode{firstSeenAt: now}
		if sd.byID == nil {
			sd.byID = make(map[model.NodeID]*splitNode)
		}
		sd.byID[v.ID] = m
	case m.latest.Relation != v.Relation:
		m.firstSeenAt, m.loggedAt = now, time.Time{}
	}
	if !v.byHello || m.latest.byHello || m.latest.ID == "" || m.latest.Relation != v.Relation {
		m.latest = v
	}
	m.lastSeenAt = now
	if v.byHello {
		m.helloAt = now
	}
}

// refresh records the nodes that gossip shows, drops expired nodes, and logs the rest.
func (sd *splitDetector) refresh() {
	for _, v := range sd.findInGossip() {
		sd.record(v)
	}
	sd.mu.Lock()
	defer sd.mu.Unlock()
	now := time.Now()
	for id, m := range sd.byID {
		switch {
		case now.Sub(m.lastSeenAt) > splitNodeTTL || m.latest.Relation == model.IncarnationSame && now.Sub(m.lastSeenAt) > 2*splitInterval:
			delete(sd.byID, id)
		case m.shouldLog(now, sd.ps.IsLeftBehind()) && (m.loggedAt.IsZero() || now.Sub(m.loggedAt) >= splitLogInterval):
			m.loggedAt = now
			m.log(sd.ps.log)
		}
	}
}

// isConfirmed reports whether the node has been seen for long enough to be reported.
func (m *splitNode) isConfirmed(now time.Time) bool {
	return m.latest.Relation != model.IncarnationSame || now.Sub(m.firstSeenAt) >= splitConfirmDelay
}

// shouldLog reports whether to log the node. The retired argument is true if this node has retired.
// In that case it has already logged the newer incarnation.
func (m *splitNode) shouldLog(now time.Time, retired bool) bool {
	if m.latest.Relation == model.IncarnationNewer {
		return !retired && now.Sub(m.firstSeenAt) >= splitConfirmDelay
	}
	return m.isConfirmed(now)
}

func (m *splitNode) log(logger *slog.Logger) {
	args := []any{"node", m.latest.ID, "address", m.latest.Address, "incarnation", m.latest.Incarnation.String()}
	switch m.latest.Relation {
	case model.IncarnationNewer:
		logger.Error("Gossip shows a newer incarnation of this cluster, but its cluster port is unreachable; notifications may be duplicated",
			append(args, "hint", "open the cluster port between the two nodes, so that this node retires; see `tocsin help recover`")...)
	case model.IncarnationOlder:
		logger.Error("Refused a node from an older incarnation of this cluster",
			append(args, "hint", "stop that node, run `tocsin raft recover --rejoin` there, and start it with --cluster.peer set to this node")...)
	default:
		logger.Error("Two separate clusters have this cluster ID; notifications are duplicated",
			append(args, "hint", "stop all nodes of the cluster with less data, run `tocsin raft recover --rejoin` on them, and start them with --cluster.peer set to the other cluster")...)
	}
}

// list returns the confirmed nodes, ordered by name.
func (sd *splitDetector) list() []model.SplitClusterNode {
	sd.mu.Lock()
	defer sd.mu.Unlock()
	var out []model.SplitClusterNode
	for _, m := range sd.byID {
		if m.isConfirmed(time.Now()) {
			out = append(out, m.latest.status())
		}
	}
	slices.SortFunc(out, func(a, b model.SplitClusterNode) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// isOtherIncarnation reports whether a node was recently seen in another incarnation.
func (sd *splitDetector) isOtherIncarnation(id model.NodeID) bool {
	sd.mu.Lock()
	defer sd.mu.Unlock()
	m := sd.byID[id]
	return m != nil && m.latest.Relation != model.IncarnationSame
}

// hasRecentHello reports whether a node has sent a hello recently, which shows that alerts can
// reach it.
func (sd *splitDetector) hasRecentHello(id model.NodeID) bool {
	sd.mu.Lock()
	defer sd.mu.Unlock()
	m := sd.byID[id]
	return m != nil && time.Since(m.helloAt) < ProbeTTL
}

// findInGossip searches the gossip members for nodes of a second cluster.
func (sd *splitDetector) findInGossip() (out []sighting) {
	current, known := sd.ps.currentIncarnation()
	if !known {
		return nil
	}
	for _, m := range sd.ps.Members() {
		if m.Self || !m.Alive {
			continue
		}
		v := sighting{ID: m.Meta.ID, Name: m.Meta.Name, Address: m.Meta.Raft, Quorum: m.Meta.Has(gossip.FlagQuorum)}
		if v.Incarnation, v.Relation = sd.incarnationOf(current, &m); v.Relation != model.IncarnationSame {
			out = append(out, v)
		} else if sd.ps.opts.Raft.HasQuorum() && v.Quorum && m.Meta.Cluster != "" && m.Meta.Cluster == sd.ps.opts.Identity.Get().Cluster && !sd.ps.isMember(m.Meta.ID) {
			v.Incarnation = current.Incarnation
			out = append(out, v)
		}
	}
	return out
}

// splitInterval is how often gossip is searched for nodes of a second cluster.
const splitInterval = time.Second

func (sd *splitDetector) run(ctx context.Context) {
	for clock.Tick(ctx, splitInterval) {
		sd.refresh()
	}
}

// splitClusterNodes returns the recently seen nodes of a second cluster with the same ID.
func (ps *Peers) splitClusterNodes() []model.SplitClusterNode { return ps.split.list() }
