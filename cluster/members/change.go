package members

import (
	"context"
	"encoding/json"
	"fmt"

	"tocsin/cluster/consensus"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Changes of members that people ask for. The leader makes them, and answers what it did, also
// when there was nothing to do.

// Op is the kind of a MemberChange.
type Op string

// The operations.
const (
	OpRemove  Op = "remove"  // take it out of the cluster
	OpPromote Op = "promote" // give it a vote
	OpDemote  Op = "demote"  // take its vote until it is promoted
	OpAddress Op = "address" // change the address of its port between nodes
)

// Change is one change of one member.
type Change struct {
	Op   Op           `json:"verb"`
	Node model.NodeID `json:"node"`
	// Address is the new address, for OpAddress.
	Address string `json:"address,omitempty"`
	// Force makes the change although the quorum would be lost, or the node reports another
	// address.
	Force bool `json:"force,omitempty"`
}

// ChangeMember has the leader change a member, and returns what was done. Errors:
// *consensus.NoQuorumError, consensus.ErrRefused with the reason and what to do.
func (m *Manager) ChangeMember(ctx context.Context, c Change) (message string, err error) {
	body, err := json.Marshal(c)
	if err != nil {
		return "", err
	}
	b, err := m.raft.CallLeader(ctx, transport.KindChangeMember, body, m.handleChange)
	if err != nil && c.Op == OpRemove && c.Node == m.self && m.WasRemoved() {
		// The others close the connections of a removed node, perhaps before the response has arrived.
		return "removed " + m.nameAndID(m.self), nil
	}
	return string(b), err
}

// handleChange changes a member while this node leads.
func (m *Manager) handleChange(ctx context.Context, t *consensus.Term, body []byte) ([]byte, error) {
	var c Change
	if err := json.Unmarshal(body, &c); err != nil || c.Node == "" {
		return nil, transport.Refusef("malformed request to change a member")
	}
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	cfg := t.Configuration()
	s, ok := cfg.Find(c.Node)
	if !ok {
		if c.Op == OpRemove {
			return fmt.Appendf(nil, "node %s is no member of the cluster: nothing to do", c.Node), nil
		}
		return nil, transport.Refusef("node %s is no member of the cluster; `tocsin raft list-peers` shows who is", c.Node)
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
		return nil, transport.Refusef("unknown change %q of a member; is the leader older than the node that asks?", c.Op)
	}
	if err != nil {
		return nil, err
	}
	m.log.Warn("a member was changed by hand", "verb", string(c.Op), "node", c.Node, "did", message)
	return []byte(message), nil
}

func (m *Manager) changeMemberAddress(ctx context.Context, t *consensus.Term, cfg consensus.Configuration, s consensus.Server, c Change) (string, error) {
	name, to := m.nameAndID(s.ID), c.Address
	if to == "" {
		return "", transport.Refusef("no address is given")
	}
	for _, o := range cfg.Servers {
		if o.Address == to && o.ID != s.ID {
			return "", transport.Refusef("%s has the address %s: change that one first", m.nameAndID(o.ID), to)
		}
	}
	if s.Address == to {
		return fmt.Sprintf("%s has the address %s already: nothing to do", name, to), nil
	}
	if peer, ok := m.peers.Member(s.ID); ok && peer.Alive && peer.Meta.Raft != "" && peer.Meta.Raft != c.Address && !c.Force {
		return "", transport.Refusef("%s is there and says that its address is %s: start it with --raft.advertise-address=%s, and the cluster follows by itself", name, peer.Meta.Raft, to)
	}
	was := s.Address
	if err := m.setAddress(ctx, t, s, to); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s is looked for at %s from now on, not at %s", name, to, was), nil
}
