package peers

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/gossip"
	"tocsin/cluster/incarnation"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// The generation of the cluster that this node is in (see package incarnation). The replicated
// state has it, so a joining node gets it before it is a member.
//
// Nodes of two generations exchange alerts, so that none is missed, and nothing else: each
// refuses the other in the hello. A member that gets a hello from a newer generation steps back:
// it takes no part in Raft any more, and sends notifications only while it reaches no node with
// a quorum. If neither generation follows the other, both go on and log that until a person
// chooses.
//
// A hello without a generation is from a node of the first generation, or from no member.

// ErrOtherGeneration says that a node of another generation was met.
var ErrOtherGeneration = errors.New("is of another generation of this cluster")

// Generation is the generation that this node is a member in; false if it is no member, or
// if its state does not say.
func (ps *Peers) Generation() (incarnation.Record, bool) {
	v := ps.opts.Machine.View()
	if !ps.opts.Identity.Get().Member || v.Cluster() == "" {
		return incarnation.Record{}, false
	}
	return incarnation.Of(v)
}

// shownGeneration is the generation for people, nil for the first.
func (ps *Peers) shownGeneration() *model.Generation {
	r, ok := ps.Generation()
	if !ok || r.Generation.IsFirst() {
		return nil
	}
	return &model.Generation{
		Number: r.Generation.Number(), Begun: model.At(r.Generation.Begun()),
		By: cmp.Or(r.Name, ps.NameOf(r.Node), string(r.Node)), FromBackup: r.Backup,
	}
}

// Hello is what this node says of itself when a connection begins.
func (ps *Peers) Hello() transport.Hello {
	id := ps.opts.Identity.Get()
	h := transport.Hello{Node: ps.self, Name: ps.opts.Self.Name, Cluster: id.Cluster, Founding: id.Founding}
	if r, ok := ps.Generation(); ok {
		h.Generation = hex.EncodeToString([]byte(r.Generation.Encode()))
	}
	return h
}

// CheckHello returns ErrOtherGeneration if the node that sent h is in another generation; why is the
// reason in the words of that node. If its generation is newer, this node steps back. alertsOnly: the
// connection is only for alerts, which all generations exchange.
func (ps *Peers) CheckHello(h transport.Hello, address string, alertsOnly bool) (why string, err error) {
	own, ok := ps.Generation()
	if !ok || h.Cluster == "" || h.Cluster != ps.opts.Identity.Get().Cluster {
		return "", nil
	}
	theirs, err := incarnation.DecodeHex(h.Generation)
	is := own.Generation.RelationOf(theirs)
	switch {
	case err != nil:
		is = model.GenerationUnrelated
	case h.Generation == "" && !own.Generation.IsFirst() && !h.OtherGeneration && !slices.Contains(own.Left, h.Node):
		// It is no member yet, or in the first generation; then it refuses this node by itself.
		return "", nil
	}
	if is == model.GenerationSame {
		return "", nil
	}
	ps.split.record(splitClusterNode{ID: h.Node, Name: h.Name, Address: address, Generation: theirs, Relation: is, byHello: true})
	if alertsOnly {
		return "", nil
	}
	why = fmt.Sprintf("it is in generation %v of this cluster, and this node in another; see `tocsin doctor` and `tocsin help recover`", own.Generation)
	return why, fmt.Errorf("node %s (%s) %w: it is on %v, this one on %v", h.Node, h.Name, ErrOtherGeneration, theirs, own.Generation)
}

// generationOf returns the generation of a node that gossip shows, and how it relates to this
// node's; Same if one of the two is in none.
func (r *splitCluster) generationOf(own incarnation.Record, m *gossip.Member) (incarnation.Generation, model.Relation) {
	if m.Generation == "" && own.Generation.IsFirst() {
		return incarnation.Generation{}, model.GenerationSame
	}
	member := m.Flags&(gossip.FlagQuorum|gossip.FlagDegraded) != 0
	if m.Self || m.Cluster == "" || m.Cluster != r.ps.opts.Identity.Get().Cluster || !member {
		return incarnation.Generation{}, model.GenerationSame
	}
	theirs, err := incarnation.Decode(m.Generation)
	switch {
	case err != nil:
		return theirs, model.GenerationUnrelated
	case m.Generation == "" && (r.ps.isMember(m.ID) || !m.Is(gossip.FlagQuorum) && !slices.Contains(own.Left, m.ID)):
		return own.Generation, model.GenerationSame // a member that has not applied the record yet, or a removed node
	}
	return theirs, own.Generation.RelationOf(theirs)
}

// quorumInOtherGeneration reports whether a node of another generation has a quorum. That node
// sends notifications if it gets this node's alerts, so one that is reachable only by gossip does
// not count. heard is when it last showed that it is alive.
func (r *splitCluster) quorumInOtherGeneration() (heard time.Time, ok bool) {
	own, known := r.ps.Generation()
	if !known {
		return time.Time{}, false
	}
	for _, m := range r.ps.Members() {
		if _, is := r.generationOf(own, &m); is == model.GenerationSame || !m.Alive || !m.Is(gossip.FlagQuorum) || !r.saidHello(m.ID) {
			continue
		}
		if at := r.ps.lastHeard(m); at.After(heard) {
			heard, ok = at, true
		}
	}
	return heard, ok
}

// stepBack ends this node's part in Raft: its cluster was recovered without it.
func (r *splitCluster) stepBack(newer splitClusterNode) {
	if !r.ps.newer.CompareAndSwap(nil, &newer) {
		return
	}
	own, _ := r.ps.Generation()
	r.ps.log.Error("this node takes no part in its cluster any more, because the cluster was recovered without it; it pages only while it reaches none of the others. "+
		"Stop it, run `tocsin raft recover --rejoin`, and start it with --cluster.peer naming a node of the newer generation",
		"our_generation", own.Generation.String(), "newer_generation", newer.Generation.String(), "node", newer.ID, "address", cmp.Or(r.ps.Address(newer.ID), newer.Address))
	r.ps.opts.Raft.Retire(errLeftBehind)
}

// IsLeftBehind reports whether the cluster was recovered without this node.
func (ps *Peers) IsLeftBehind() bool { return ps.newer.Load() != nil }

// splitClusterNode is a node that has this one's cluster ID, but belongs to a second cluster
// of the same ID. Either the cluster was recovered without one of the two, so that they are
// on different generations, or data folders were copied: then both have a quorum, and neither is a
// member of the other's cluster.
type splitClusterNode struct {
	ID   model.NodeID
	Name string
	// Address is that of its port between nodes, or the one that it connected from.
	Address    string
	Generation incarnation.Generation
	// Relation is how its generation relates to this node's generation; Same for copied data folders.
	Relation model.Relation
	// Quorum: it reports that it has a quorum.
	Quorum bool

	byHello bool // known from its hello, which has fewer facts than gossip
}

func (v *splitClusterNode) shown() model.SplitClusterNode {
	return model.SplitClusterNode{
		ID: v.ID, Name: v.Name, Address: v.Address, Relation: v.Relation, Quorum: v.Quorum,
		Generation: model.Generation{Number: v.Generation.Number(), Begun: model.At(v.Generation.Begun())},
	}
}

// splitCluster has the nodes of a split cluster that were met recently.
type splitCluster struct {
	ps *Peers

	mu   sync.Mutex // guards byID
	byID map[model.NodeID]*splitNode
}

// splitNode is a splitClusterNode with the times at which it was first and last met, and at
// which that was logged. helloAt is the time of its last hello, zero if only gossip shows it.
type splitNode struct {
	splitClusterNode
	first, last, loggedAt, helloAt time.Time
}

const (
	// splitConfirmTime is how long a node of the same generation must look like that before it
	// counts: a node that is being added or removed does for a moment. A newer generation has as
	// long to send its hello.
	splitConfirmTime = 10 * time.Second
	// splitForgetTime is how long a node counts after it was last met.
	splitForgetTime = 15 * time.Second
	// splitLogInterval is how often a node is logged, maxSplitNodes how many are remembered.
	splitLogInterval = 10 * time.Minute
	maxSplitNodes    = 64
)

// record stores that a node was met. If it is in a newer generation and has sent a hello, this node
// steps back. Gossip alone is not enough for that: it reports nodes for a while after they are
// gone, and its members need not be reachable for alerts.
func (r *splitCluster) record(v splitClusterNode) {
	if v.Relation == model.GenerationNewer && v.byHello {
		r.stepBack(v)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	m, now := r.byID[v.ID], time.Now()
	switch {
	case m == nil && len(r.byID) >= maxSplitNodes:
		return
	case m == nil:
		m = &splitNode{first: now}
		if r.byID == nil {
			r.byID = make(map[model.NodeID]*splitNode)
		}
		r.byID[v.ID] = m
	case m.Relation != v.Relation:
		m.first, m.loggedAt = now, time.Time{}
	}
	if !v.byHello || m.byHello || m.ID == "" || m.Relation != v.Relation {
		m.splitClusterNode = v
	}
	m.last = now
	if v.byHello {
		m.helloAt = now
	}
}

// refresh adds the nodes that gossip shows, forgets old ones, and logs the others.
func (r *splitCluster) refresh() {
	for _, v := range r.inGossip() {
		r.record(v)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for id, m := range r.byID {
		switch {
		case now.Sub(m.last) > splitForgetTime || m.Relation == model.GenerationSame && now.Sub(m.last) > 2*splitInterval:
			delete(r.byID, id)
		case m.shouldLog(now, r.ps.IsLeftBehind()) && (m.loggedAt.IsZero() || now.Sub(m.loggedAt) >= splitLogInterval):
			m.loggedAt = now
			m.log(r.ps.log)
		}
	}
}

// counts reports whether the node was seen for long enough.
func (m *splitNode) counts(now time.Time) bool {
	return m.Relation != model.GenerationSame || now.Sub(m.first) >= splitConfirmTime
}

// shouldLog reports whether the node is worth a log line. steppedBack: this node has stepped
// back, and has logged the reason.
func (m *splitNode) shouldLog(now time.Time, steppedBack bool) bool {
	if m.Relation == model.GenerationNewer {
		return !steppedBack && now.Sub(m.first) >= splitConfirmTime
	}
	return m.counts(now)
}

func (m *splitNode) log(to *slog.Logger) {
	args := []any{"node", m.ID, "address", m.Address, "its_generation", m.Generation.String()}
	switch m.Relation {
	case model.GenerationNewer:
		to.Error("gossip shows a node of a newer generation of this cluster, which was recovered without this node, but the two do not reach each other on the port between nodes: "+
			"both generations go on, and notifications may be duplicated. Open that port between them, and this node steps back; see `tocsin help recover`", args...)
	case model.GenerationOlder:
		to.Error("refused a node that is still in an older generation of this cluster, which was recovered without it. "+
			"Stop it, run `tocsin raft recover --rejoin` there, and start it with --cluster.peer naming this one", args...)
	default:
		to.Error("there are two clusters of this ID: this node and another both go on from the same past, and neither is a member of the other's cluster; "+
			"notifications are duplicated. Stop all nodes of the one that has less, run `tocsin raft recover --rejoin` there, and start them with --cluster.peer naming the other", args...)
	}
}

// list returns the nodes that count, by name.
func (r *splitCluster) list() []model.SplitClusterNode {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []model.SplitClusterNode
	for _, m := range r.byID {
		if m.counts(time.Now()) {
			out = append(out, m.shown())
		}
	}
	slices.SortFunc(out, func(a, b model.SplitClusterNode) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// isOtherGeneration reports whether a node was met that is in another generation.
func (r *splitCluster) isOtherGeneration(id model.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.byID[id]
	return m != nil && m.Relation != model.GenerationSame
}

// saidHello reports whether a node has sent a hello recently. Alerts take the same way.
func (r *splitCluster) saidHello(id model.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.byID[id]
	return m != nil && time.Since(m.helloAt) < ProbeValidFor
}

// inGossip returns the nodes of a split cluster that gossip shows.
func (r *splitCluster) inGossip() (out []splitClusterNode) {
	own, known := r.ps.Generation()
	if !known {
		return nil
	}
	for _, m := range r.ps.Members() {
		if m.Self || !m.Alive {
			continue
		}
		v := splitClusterNode{ID: m.ID, Name: m.Name, Address: m.Raft, Quorum: m.Is(gossip.FlagQuorum)}
		if v.Generation, v.Relation = r.generationOf(own, &m); v.Relation != model.GenerationSame {
			out = append(out, v)
		} else if r.ps.opts.Raft.HasQuorum() && v.Quorum && m.Cluster != "" && m.Cluster == r.ps.opts.Identity.Get().Cluster && !r.ps.isMember(m.ID) {
			v.Generation = own.Generation
			out = append(out, v)
		}
	}
	return out
}

// isMember reports whether a node is a member, as far as is known.
func (ps *Peers) isMember(id model.NodeID) bool {
	cfg, _ := ps.opts.Raft.Configuration()
	return cfg.Has(id)
}

// splitInterval is how often gossip is searched for nodes of a split cluster.
const splitInterval = time.Second

func (r *splitCluster) run(ctx context.Context) {
	for clock.Sleep(ctx, splitInterval) {
		r.refresh()
	}
}

// SplitClusterNodes are the nodes of a second cluster of the same ID that were met lately.
func (ps *Peers) SplitClusterNodes() []model.SplitClusterNode { return ps.split.list() }

// IsOtherGeneration reports whether a node was met that is in another generation.
func (ps *Peers) IsOtherGeneration(id model.NodeID) bool { return ps.split.isOtherGeneration(id) }

var errLeftBehind = errors.New("the cluster was recovered without this node, which is still in an older generation of it; see `tocsin help recover`")
