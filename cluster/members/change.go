package members

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"tocsin/cluster/consensus"
	"tocsin/cluster/transport"
	"tocsin/fsm/command"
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
	b, err := m.raft.AskLeader(ctx, transport.KindChangeMember, body, m.handleChange)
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
		return nil, transport.Refuse("malformed request to change a member")
	}
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	cfg := t.Configuration()
	s, ok := cfg.Find(c.Node)
	if !ok {
		if c.Op == OpRemove {
			return fmt.Appendf(nil, "node %s is no member of the cluster: nothing to do", c.Node), nil
		}
		return nil, transport.Refuse("node %s is no member of the cluster; `tocsin raft list-peers` shows who is", c.Node)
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
		return nil, transport.Refuse("unknown change %q of a member; is the leader older than the node that asks?", c.Op)
	}
	if err != nil {
		return nil, err
	}
	m.log.Warn("a member was changed by hand", "verb", string(c.Op), "node", c.Node, "did", message)
	return []byte(message), nil
}

func (m *Manager) removeMember(ctx context.Context, t *consensus.Term, cfg consensus.Configuration, s consensus.Server, c Change) (string, error) {
	name := m.nameAndID(s.ID)
	if cfg.IsLastVoter(s.ID) {
		return "", transport.Refuse("%s has the only vote: without it there would be no cluster left. To end the cluster, stop the node; to move it, let another node join first", name)
	}
	if err := m.checkQuorumWithout(cfg, s, c.Force, "removing"); err != nil {
		return "", err
	}
	if err := m.remove(ctx, t, s.ID); err != nil {
		return "", err
	}
	if err := m.setDemoted(ctx, t, s.ID, false); err != nil {
		return "", err
	}
	return fmt.Sprintf("removed %s. If it still runs, stop it; until then it sends notifications only while it hears of no node with a quorum. "+
		"To let it come back, start it with an empty data folder%s", name, m.keyRotationAdvice()), nil
}

// keyRotationAdvice is the warning that a removed node still has the cluster's keys. It is empty
// where nodes join without a token, or with the operator's certificates.
func (m *Manager) keyRotationAdvice() string {
	if m.ca.IsDisabled() || m.ca.JoinPolicy().Require == model.RequireNothing {
		return ""
	}
	return ". It keeps the cluster's authority and gossip key until they are replaced: if it may be in wrong hands, " +
		"`tocsin raft keys rotate ca` and `tocsin raft keys rotate gossip`. It knows the configuration, too, with which it can join again: " +
		"replace the secrets in it, or `tocsin raft token require on`"
}

func (m *Manager) promoteMember(ctx context.Context, t *consensus.Term, s consensus.Server) (string, error) {
	name := m.nameAndID(s.ID)
	if err := m.setDemoted(ctx, t, s.ID, false); err != nil {
		return "", err
	}
	if s.Voter {
		return name + " votes already: nothing to do", nil
	}
	peer, ok := m.peers.Member(s.ID)
	switch {
	case !ok || !peer.Alive:
		return name + " is not there now; it gets its vote when it is back and has caught up", nil
	case !m.isPromotable(s.ID):
		return "", transport.Refuse("%s does not want a vote now: it is stopping, its disk has failed, or it was started without one", name)
	case !t.Follows(ctx, s):
		return name + " gets its vote as soon as it has caught up", nil
	}
	s.Voter = true
	if err := t.Add(ctx, s); err != nil {
		return "", err
	}
	return name + " votes from now on", nil
}

func (m *Manager) demoteMember(ctx context.Context, t *consensus.Term, cfg consensus.Configuration, s consensus.Server, c Change) (string, error) {
	name := m.nameAndID(s.ID)
	switch {
	case !s.Voter && m.IsDemoted(s.ID):
		return name + " has no vote: nothing to do", nil
	case cfg.IsLastVoter(s.ID):
		return "", transport.Refuse("%s has the only vote: promote another node first", name)
	case s.ID == m.self:
		return "", transport.Refuse("%s leads: have another node lead first with `tocsin raft transfer-leadership`", name)
	}
	if s.Voter {
		if err := m.checkQuorumWithout(cfg, s, c.Force, "demoting"); err != nil {
			return "", err
		}
	}
	// Update the list first: otherwise the node would get its vote back at once.
	if err := m.setDemoted(ctx, t, s.ID, true); err != nil {
		return "", err
	}
	if s.Voter {
		if err := t.Demote(ctx, s.ID); err != nil {
			return "", err
		}
	}
	return name + " has no vote from now on, and gets none before it is promoted", nil
}

func (m *Manager) changeMemberAddress(ctx context.Context, t *consensus.Term, cfg consensus.Configuration, s consensus.Server, c Change) (string, error) {
	name, to := m.nameAndID(s.ID), c.Address
	if to == "" {
		return "", transport.Refuse("no address is given")
	}
	for _, o := range cfg.Servers {
		if o.Address == to && o.ID != s.ID {
			return "", transport.Refuse("%s has the address %s: change that one first", m.nameAndID(o.ID), to)
		}
	}
	if s.Address == to {
		return fmt.Sprintf("%s has the address %s already: nothing to do", name, to), nil
	}
	if peer, ok := m.peers.Member(s.ID); ok && peer.Alive && peer.Raft != "" && peer.Raft != c.Address && !c.Force {
		return "", transport.Refuse("%s is there and says that its address is %s: start it with --raft.advertise-address=%s, and the cluster follows by itself", name, peer.Raft, to)
	}
	was := s.Address
	if err := m.setAddress(ctx, t, s, to); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s is looked for at %s from now on, not at %s", name, to, was), nil
}

// checkQuorumWithout returns an error if the other voters would have no quorum without s.
func (m *Manager) checkQuorumWithout(cfg consensus.Configuration, s consensus.Server, force bool, verb string) error {
	if !s.Voter || force {
		return nil
	}
	voters, missing := m.countOtherVoters(cfg, s.ID)
	if reachable := voters - len(missing); reachable <= voters/2 {
		return transport.Refuse("%s %s would leave %d of %d voters reachable, which is no quorum: bring back or remove %s first, or give --force",
			verb, m.nameAndID(s.ID), reachable, voters, strings.Join(missing, " and "))
	}
	return nil
}

// countOtherVoters counts the voters except one, and names the dead ones.
func (m *Manager) countOtherVoters(cfg consensus.Configuration, except model.NodeID) (voters int, missing []string) {
	for _, s := range cfg.Servers {
		if !s.Voter || s.ID == except {
			continue
		}
		voters++
		if !m.peers.IsAlive(s.ID) {
			missing = append(missing, m.nameAndID(s.ID))
		}
	}
	return voters, missing
}

// nameAndID is how messages name a node.
func (m *Manager) nameAndID(id model.NodeID) string {
	if name := m.peers.NameOf(id); name != "" && name != string(id) {
		return fmt.Sprintf("node %s (%s)", name, id)
	}
	return fmt.Sprintf("node %s", id)
}

// demotedRecord is the record that lists the demoted nodes.
const demotedRecord = "voteless"

// demotedNodes are the nodes that were demoted and not promoted since.
func (m *Manager) demotedNodes() map[model.NodeID]bool {
	out := make(map[model.NodeID]bool)
	r, ok := m.opts.Machine.View().Record(model.RecordAutopilot, demotedRecord)
	if !ok {
		return out
	}
	var ids []model.NodeID
	if err := json.Unmarshal(r.Body, &ids); err != nil {
		m.log.Error("the list of nodes without a vote cannot be read", "err", err)
	}
	for _, id := range ids {
		out[id] = true
	}
	return out
}

// IsDemoted reports whether a node was demoted and has not been promoted since.
func (m *Manager) IsDemoted(id model.NodeID) bool { return m.demotedNodes()[id] }

// setDemoted adds a node to that list, or removes it.
func (m *Manager) setDemoted(ctx context.Context, t *consensus.Term, id model.NodeID, on bool) error {
	listed := m.demotedNodes()
	if listed[id] == on {
		return nil
	}
	listed[id] = on
	ids := []model.NodeID{}
	for id, on := range listed {
		if on {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	body, err := json.Marshal(ids)
	if err != nil {
		return err
	}
	rs, err := t.Propose(ctx, command.PutRecord{Record: model.RecordAutopilot, Name: demotedRecord, BaseRev: model.AnyRev, Body: body})
	if err == nil && !rs[0].Done() {
		err = consensus.Rejection(rs[0])
	}
	if err != nil {
		return &transport.Refusal{Verdict: transport.VerdictBusy, Text: err.Error()}
	}
	return nil
}
