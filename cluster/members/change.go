package members

import (
	"context"
	"encoding/json"
	"fmt"

	"tocsin/cluster/consensus"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Op is the kind of a Change.
type Op string

// The operations on a member.
const (
	OpRemove  Op = "remove"  // remove the member from the cluster
	OpPromote Op = "promote" // make it a voter
	OpDemote  Op = "demote"  // make it a non-voter until it is promoted
	OpAddress Op = "address" // change its Raft address
)

// Change is an operator's request to change one member.
type Change struct {
	Op   Op           `json:"verb"`
	Node model.NodeID `json:"node"`
	// Address is the new address, for OpAddress.
	Address string `json:"address,omitempty"`
	// Force applies the change even if the cluster would lose its quorum, or if the node advertises
	// an address other than Address.
	Force bool `json:"force,omitempty"`
}

// ChangeMember asks the leader to apply c, and returns a message for the operator. A change that is
// already in effect succeeds. ChangeMember returns a *consensus.NoQuorumError if there is no
// leader, and consensus.ErrRefused with the reason if the leader refuses.
func (m *Manager) ChangeMember(ctx context.Context, c Change) (message string, err error) {
	body, err := json.Marshal(c)
	if err != nil {
		return "", err
	}
	b, err := m.raft.CallLeader(ctx, transport.KindChangeMember, body, m.handleChange)
	if err != nil && c.Op == OpRemove && c.Node == m.self && m.WasRemoved() {
		// Members close their connections to a removed node, possibly before the response arrives.
		return "removed " + m.nameAndID(m.self), nil
	}
	return string(b), err
}

// handleChange applies a Change. It runs on the leader.
func (m *Manager) handleChange(ctx context.Context, t *consensus.Term, body []byte) ([]byte, error) {
	var c Change
	if err := json.Unmarshal(body, &c); err != nil || c.Node == "" {
		return nil, transport.Refusef("malformed member change request")
	}
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	cfg := t.Configuration()
	s, ok := cfg.Find(c.Node)
	if !ok {
		if c.Op == OpRemove {
			return fmt.Appendf(nil, "node %s is not a member of the cluster: nothing to do", c.Node), nil
		}
		return nil, transport.Refusef("node %s is not a member of the cluster; see `tocsin raft list-peers`", c.Node)
	}
	var message string
	var err error
	switch c.Op {
	case OpRemove:
		message, err = m.removeMember(ctx, t, cfg, s, c)
	case OpPromote:
		message, err = m.promoteMember(ctx, t, s)
	case OpDemote:
		message, err = m.demoteMember(ctx, t, cfg, s, c)
	case OpAddress:
		message, err = m.changeMemberAddress(ctx, t, cfg, s, c)
	default:
		return nil, transport.Refusef("unknown member change %q; the leader may be running an older version", c.Op)
	}
	if err != nil {
		return nil, err
	}
	m.log.Warn("Operator changed a member", "op", string(c.Op), "node", c.Node, "result", message)
	return []byte(message), nil
}

func (m *Manager) changeMemberAddress(ctx context.Context, t *consensus.Term, cfg consensus.Configuration, s consensus.Server, c Change) (string, error) {
	name, newAddress := m.nameAndID(s.ID), c.Address
	if newAddress == "" {
		return "", transport.Refusef("address is missing")
	}
	for _, other := range cfg.Servers {
		if other.Address == newAddress && other.ID != s.ID {
			return "", transport.Refusef("%s already has the address %s; change its address first", m.nameAndID(other.ID), newAddress)
		}
	}
	if s.Address == newAddress {
		return fmt.Sprintf("%s already has the address %s: nothing to do", name, newAddress), nil
	}
	if peer, ok := m.peers.Member(s.ID); ok && peer.Alive && peer.Meta.Raft != "" && peer.Meta.Raft != c.Address && !c.Force {
		return "", transport.Refusef("%s is running and advertises %s; restart it with --raft.advertise-address=%s, and the cluster updates the address automatically", name, peer.Meta.Raft, newAddress)
	}
	oldAddress := s.Address
	if err := m.setAddress(ctx, t, s, newAddress); err != nil {
		return "", err
	}
	return fmt.Sprintf("changed the address of %s from %s to %s", name, oldAddress, newAddress), nil
}
