package peers

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"tocsin/cluster/incarnation"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// The incarnation (see package incarnation) is stored in the replicated state, so a joining node
// learns it before it becomes a member.
//
// Nodes of different incarnations exchange alerts, so that no alert is missed. They refuse all
// other connections when they read each other's hello. A member that receives a hello from a newer
// incarnation retires: it leaves Raft, and sends notifications only while it cannot reach a node
// with a quorum. If neither incarnation descends from the other, both keep running and log errors
// until an operator chooses one.
//
// A hello without an incarnation comes from the first incarnation, or from a non-member.

// ErrOtherIncarnation means that a node belongs to another incarnation of this cluster.
var ErrOtherIncarnation = errors.New("belongs to another incarnation of this cluster")

// currentIncarnation returns this node's incarnation. It returns false if the node is not a member,
// or if its state has no readable incarnation.
func (ps *Peers) currentIncarnation() (incarnation.Record, bool) {
	v := ps.opts.Machine.View()
	if !ps.opts.Identity.Get().Member || v.Cluster() == "" {
		return incarnation.Record{}, false
	}
	return incarnation.FromState(v)
}

// incarnationStatus describes this node's incarnation for the status. It returns nil for the first
// incarnation.
func (ps *Peers) incarnationStatus() *model.Incarnation {
	rec, ok := ps.currentIncarnation()
	if !ok || rec.Incarnation.IsFirst() {
		return nil
	}
	return &model.Incarnation{
		Number: rec.Incarnation.Number(), Begun: model.At(rec.Incarnation.StartedAt()),
		By: cmp.Or(rec.Name, ps.NameOf(rec.Node), string(rec.Node)), FromBackup: rec.Backup, Automatic: rec.Automatic,
	}
}

// Hello returns the message with which this node introduces itself on a new connection.
func (ps *Peers) Hello() transport.Hello {
	id := ps.opts.Identity.Get()
	h := transport.Hello{Node: ps.self, Name: ps.opts.Self.Name, Cluster: id.Cluster, Bootstrap: id.Bootstrapping}
	if rec, ok := ps.currentIncarnation(); ok {
		h.Incarnation = hex.EncodeToString([]byte(rec.Incarnation.Encode()))
	}
	return h
}

// CheckHello checks the incarnation in another node's hello. If the sender belongs to another
// incarnation, CheckHello returns ErrOtherIncarnation and a reason to send back, which is worded
// from the sender's point of view. A connection that carries only alerts is always accepted. If the
// sender's incarnation is newer, this node retires.
func (ps *Peers) CheckHello(h transport.Hello, address string, alertsOnly bool) (reason string, err error) {
	current, ok := ps.currentIncarnation()
	if !ok || h.Cluster == "" || h.Cluster != ps.opts.Identity.Get().Cluster {
		return "", nil
	}
	theirs, err := incarnation.DecodeHex(h.Incarnation)
	relation := current.Incarnation.RelationOf(theirs)
	switch {
	case err != nil:
		relation = model.IncarnationUnrelated
	case h.Incarnation == "" && !current.Incarnation.IsFirst() && !h.OtherIncarnation && !slices.Contains(current.LeftBehind, h.Node):
		// The hello has no incarnation, so the sender is either not a member yet or in the first
		// incarnation. In the second case, the sender will refuse the connection on its side.
		return "", nil
	}
	if relation == model.IncarnationSame {
		return "", nil
	}
	ps.split.record(sighting{ID: h.Node, Name: h.Name, Address: address, Incarnation: theirs, Relation: relation, byHello: true})
	if alertsOnly {
		return "", nil
	}
	reason = fmt.Sprintf("it belongs to incarnation %v of this cluster, and this node to another; see `tocsin doctor` and `tocsin help recover`", current.Incarnation)
	return reason, fmt.Errorf("node %s (%s) %w: it is in incarnation %v, this node in %v", h.Node, h.Name, ErrOtherIncarnation, theirs, current.Incarnation)
}

// IsLeftBehind reports whether the cluster was recovered without this node.
func (ps *Peers) IsLeftBehind() bool { return ps.supersededBy.Load() != nil }

// isMember reports whether a node is in this node's Raft configuration.
func (ps *Peers) isMember(id model.NodeID) bool {
	cfg, _ := ps.opts.Raft.Configuration()
	return cfg.Has(id)
}

// IsOtherIncarnation reports whether a node was recently seen in another incarnation.
func (ps *Peers) IsOtherIncarnation(id model.NodeID) bool { return ps.split.isOtherIncarnation(id) }

var errLeftBehind = errors.New("the cluster was recovered without this node, which is still in an older incarnation; see `tocsin help recover`")
