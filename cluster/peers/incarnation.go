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

// ErrOtherIncarnation says that a node of another generation was met.
var ErrOtherIncarnation = errors.New("is of another generation of this cluster")

// currentIncarnation is the generation that this node is a member in; false if it is no member, or
// if its state does not say.
func (ps *Peers) currentIncarnation() (incarnation.Record, bool) {
	v := ps.opts.Machine.View()
	if !ps.opts.Identity.Get().Member || v.Cluster() == "" {
		return incarnation.Record{}, false
	}
	return incarnation.FromState(v)
}

// incarnationStatus is the generation for people, nil for the first.
func (ps *Peers) incarnationStatus() *model.Incarnation {
	sd, ok := ps.currentIncarnation()
	if !ok || sd.Incarnation.IsFirst() {
		return nil
	}
	return &model.Incarnation{
		Number: sd.Incarnation.Number(), Begun: model.At(sd.Incarnation.StartedAt()),
		By: cmp.Or(sd.Name, ps.NameOf(sd.Node), string(sd.Node)), FromBackup: sd.Backup,
	}
}

// Hello is what this node says of itself when a connection begins.
func (ps *Peers) Hello() transport.Hello {
	id := ps.opts.Identity.Get()
	h := transport.Hello{Node: ps.self, Name: ps.opts.Self.Name, Cluster: id.Cluster, Bootstrap: id.Bootstrapping}
	if sd, ok := ps.currentIncarnation(); ok {
		h.Incarnation = hex.EncodeToString([]byte(sd.Incarnation.Encode()))
	}
	return h
}

// CheckHello returns ErrOtherGeneration if the node that sent h is in another generation; why is the
// reason in the words of that node. If its generation is newer, this node steps back. alertsOnly: the
// connection is only for alerts, which all generations exchange.
func (ps *Peers) CheckHello(h transport.Hello, address string, alertsOnly bool) (reason string, err error) {
	own, ok := ps.currentIncarnation()
	if !ok || h.Cluster == "" || h.Cluster != ps.opts.Identity.Get().Cluster {
		return "", nil
	}
	theirs, err := incarnation.DecodeHex(h.Incarnation)
	relation := own.Incarnation.RelationOf(theirs)
	switch {
	case err != nil:
		relation = model.IncarnationUnrelated
	case h.Incarnation == "" && !own.Incarnation.IsFirst() && !h.OtherIncarnation && !slices.Contains(own.LeftBehind, h.Node):
		// It is no member yet, or in the first generation; then it refuses this node by itself.
		return "", nil
	}
	if relation == model.IncarnationSame {
		return "", nil
	}
	ps.split.record(sighting{ID: h.Node, Name: h.Name, Address: address, Incarnation: theirs, Relation: relation, byHello: true})
	if alertsOnly {
		return "", nil
	}
	reason = fmt.Sprintf("it is in generation %v of this cluster, and this node in another; see `tocsin doctor` and `tocsin help recover`", own.Incarnation)
	return reason, fmt.Errorf("node %s (%s) %w: it is on %v, this one on %v", h.Node, h.Name, ErrOtherIncarnation, theirs, own.Incarnation)
}

// IsLeftBehind reports whether the cluster was recovered without this node.
func (ps *Peers) IsLeftBehind() bool { return ps.supersededBy.Load() != nil }

// isMember reports whether a node is a member, as far as is known.
func (ps *Peers) isMember(id model.NodeID) bool {
	cfg, _ := ps.opts.Raft.Configuration()
	return cfg.Has(id)
}

// IsOtherIncarnation reports whether a node was met that is in another generation.
func (ps *Peers) IsOtherIncarnation(id model.NodeID) bool { return ps.split.isOtherIncarnation(id) }

var errLeftBehind = errors.New("the cluster was recovered without this node, which is still in an older generation of it; see `tocsin help recover`")
