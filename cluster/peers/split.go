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

// incarnationOf returns the generation of a node that gossip shows, and how it relates to this
// node's; Same if one of the two is in none.
func (sd *splitDetector) incarnationOf(own incarnation.Record, m *gossip.Member) (incarnation.Incarnation, model.Relation) {
	if m.Meta.Incarnation == "" && own.Incarnation.IsFirst() {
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
	case m.Meta.Incarnation == "" && (sd.ps.isMember(m.Meta.ID) || !m.Meta.Has(gossip.FlagQuorum) && !slices.Contains(own.LeftBehind, m.Meta.ID)):
		return own.Incarnation, model.IncarnationSame // a member that has not applied the record yet, or a removed node
	}
	return theirs, own.Incarnation.RelationOf(theirs)
}

// quorumInOtherIncarnation reports whether a node of another generation has a quorum. That node
// sends notifications if it gets this node's alerts, so one that is reachable only by gossip does
// not count. heard is when it last showed that it is alive.
func (sd *splitDetector) quorumInOtherIncarnation() (contact time.Time, ok bool) {
	own, known := sd.ps.currentIncarnation()
	if !known {
		return time.Time{}, false
	}
	for _, m := range sd.ps.Members() {
		if _, relation := sd.incarnationOf(own, &m); relation == model.IncarnationSame || !m.Alive || !m.Meta.Has(gossip.FlagQuorum) || !sd.hasRecentHello(m.Meta.ID) {
			continue
		}
		if at := sd.ps.lastContact(m); at.After(contact) {
			contact, ok = at, true
		}
	}
	return contact, ok
}

// retire ends this node's part in Raft: its cluster was recovered without it.
func (sd *splitDetector) retire(newer sighting) {
	if !sd.ps.supersededBy.CompareAndSwap(nil, &newer) {
		return
	}
	own, _ := sd.ps.currentIncarnation()
	sd.ps.log.Error("this node takes no part in its cluster any more, because the cluster was recovered without it; it pages only while it reaches none of the others. "+
		"Stop it, run `tocsin raft recover --rejoin`, and start it with --cluster.peer naming a node of the newer generation",
		"our_generation", own.Incarnation.String(), "newer_generation", newer.Incarnation.String(), "node", newer.ID, "address", cmp.Or(sd.ps.Address(newer.ID), newer.Address))
	sd.ps.opts.Raft.Retire(errLeftBehind)
}

// sighting is a node that has this one's cluster ID, but belongs to a second cluster
// of the same ID. Either the cluster was recovered without one of the two, so that they are
// on different generations, or data folders were copied: then both have a quorum, and neither is a
// member of the other's cluster.
type sighting struct {
	ID   model.NodeID
	Name string
	// Address is that of its port between nodes, or the one that it connected from.
	Address     string
	Incarnation incarnation.Incarnation
	// Relation is how its generation relates to this node's generation; Same for copied data folders.
	Relation model.Relation
	// Quorum: it reports that it has a quorum.
	Quorum bool

	byHello bool // known from its hello, which has fewer facts than gossip
}

func (v *sighting) status() model.SplitClusterNode {
	return model.SplitClusterNode{
		ID: v.ID, Name: v.Name, Address: v.Address, Relation: v.Relation, Quorum: v.Quorum,
		Incarnation: model.Incarnation{Number: v.Incarnation.Number(), Begun: model.At(v.Incarnation.StartedAt())},
	}
}

// splitDetector has the nodes of a split cluster that were met recently.
type splitDetector struct {
	ps *Peers

	mu   sync.Mutex // guards byID
	byID map[model.NodeID]*splitNode
}

// splitNode is a splitClusterNode with the times at which it was first and last met, and at
// which that was logged. helloAt is the time of its last hello, zero if only gossip shows it.
type splitNode struct {
	sighting
	first, last, loggedAt, helloAt time.Time
}

const (
	// splitConfirmDelay is how long a node of the same generation must look like that before it
	// counts: a node that is being added or removed does for a moment. A newer generation has as
	// long to send its hello.
	splitConfirmDelay = 10 * time.Second
	// splitNodeTTL is how long a node counts after it was last met.
	splitNodeTTL = 15 * time.Second
	// splitLogInterval is how often a node is logged, maxSplitNodes how many are remembered.
	splitLogInterval = 10 * time.Minute
	maxSplitNodes    = 64
)

// record stores that a node was met. If it is in a newer generation and has sent a hello, this node
// steps back. Gossip alone is not enough for that: it reports nodes for a while after they are
// gone, and its members need not be reachable for alerts.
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
		m = &splitNode{first: now}
		if sd.byID == nil {
			sd.byID = make(map[model.NodeID]*splitNode)
		}
		sd.byID[v.ID] = m
	case m.Relation != v.Relation:
		m.first, m.loggedAt = now, time.Time{}
	}
	if !v.byHello || m.byHello || m.ID == "" || m.Relation != v.Relation {
		m.sighting = v
	}
	m.last = now
	if v.byHello {
		m.helloAt = now
	}
}

// refresh adds the nodes that gossip shows, forgets old ones, and logs the others.
func (sd *splitDetector) refresh() {
	for _, v := range sd.findInGossip() {
		sd.record(v)
	}
	sd.mu.Lock()
	defer sd.mu.Unlock()
	now := time.Now()
	for id, m := range sd.byID {
		switch {
		case now.Sub(m.last) > splitNodeTTL || m.Relation == model.IncarnationSame && now.Sub(m.last) > 2*splitInterval:
			delete(sd.byID, id)
		case m.shouldLog(now, sd.ps.IsLeftBehind()) && (m.loggedAt.IsZero() || now.Sub(m.loggedAt) >= splitLogInterval):
			m.loggedAt = now
			m.log(sd.ps.log)
		}
	}
}

// isConfirmed reports whether the node was seen for long enough.
func (m *splitNode) isConfirmed(now time.Time) bool {
	return m.Relation != model.IncarnationSame || now.Sub(m.first) >= splitConfirmDelay
}

// shouldLog reports whether the node is worth a log line. steppedBack: this node has stepped
// back, and has logged the reason.
func (m *splitNode) shouldLog(now time.Time, retired bool) bool {
	if m.Relation == model.IncarnationNewer {
		return !retired && now.Sub(m.first) >= splitConfirmDelay
	}
	return m.isConfirmed(now)
}

func (m *splitNode) log(to *slog.Logger) {
	args := []any{"node", m.ID, "address", m.Address, "its_generation", m.Incarnation.String()}
	switch m.Relation {
	case model.IncarnationNewer:
		to.Error("gossip shows a node of a newer generation of this cluster, which was recovered without this node, but the two do not reach each other on the port between nodes: "+
			"both generations go on, and notifications may be duplicated. Open that port between them, and this node steps back; see `tocsin help recover`", args...)
	case model.IncarnationOlder:
		to.Error("refused a node that is still in an older generation of this cluster, which was recovered without it. "+
			"Stop it, run `tocsin raft recover --rejoin` there, and start it with --cluster.peer naming this one", args...)
	default:
		to.Error("there are two clusters of this ID: this node and another both go on from the same past, and neither is a member of the other's cluster; "+
			"notifications are duplicated. Stop all nodes of the one that has less, run `tocsin raft recover --rejoin` there, and start them with --cluster.peer naming the other", args...)
	}
}

// list returns the nodes that count, by name.
func (sd *splitDetector) list() []model.SplitClusterNode {
	sd.mu.Lock()
	defer sd.mu.Unlock()
	var out []model.SplitClusterNode
	for _, m := range sd.byID {
		if m.isConfirmed(time.Now()) {
			out = append(out, m.status())
		}
	}
	slices.SortFunc(out, func(a, b model.SplitClusterNode) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// isOtherIncarnation reports whether a node was met that is in another generation.
func (sd *splitDetector) isOtherIncarnation(id model.NodeID) bool {
	sd.mu.Lock()
	defer sd.mu.Unlock()
	m := sd.byID[id]
	return m != nil && m.Relation != model.IncarnationSame
}

// hasRecentHello reports whether a node has sent a hello recently. Alerts take the same way.
func (sd *splitDetector) hasRecentHello(id model.NodeID) bool {
	sd.mu.Lock()
	defer sd.mu.Unlock()
	m := sd.byID[id]
	return m != nil && time.Since(m.helloAt) < ProbeTTL
}

// findInGossip returns the nodes of a split cluster that gossip shows.
func (sd *splitDetector) findInGossip() (out []sighting) {
	own, known := sd.ps.currentIncarnation()
	if !known {
		return nil
	}
	for _, m := range sd.ps.Members() {
		if m.Self || !m.Alive {
			continue
		}
		v := sighting{ID: m.Meta.ID, Name: m.Meta.Name, Address: m.Meta.Raft, Quorum: m.Meta.Has(gossip.FlagQuorum)}
		if v.Incarnation, v.Relation = sd.incarnationOf(own, &m); v.Relation != model.IncarnationSame {
			out = append(out, v)
		} else if sd.ps.opts.Raft.HasQuorum() && v.Quorum && m.Meta.Cluster != "" && m.Meta.Cluster == sd.ps.opts.Identity.Get().Cluster && !sd.ps.isMember(m.Meta.ID) {
			v.Incarnation = own.Incarnation
			out = append(out, v)
		}
	}
	return out
}

// splitInterval is how often gossip is searched for nodes of a split cluster.
const splitInterval = time.Second

func (sd *splitDetector) run(ctx context.Context) {
	for clock.Sleep(ctx, splitInterval) {
		sd.refresh()
	}
}

// splitClusterNodes are the nodes of a second cluster of the same ID that were met lately.
func (ps *Peers) splitClusterNodes() []model.SplitClusterNode { return ps.split.list() }
