package cluster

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

// MemberOp is the kind of a MemberChange.
type MemberOp string

// The operations.
const (
	OpRemove  MemberOp = "remove"  // take it out of the cluster
	OpPromote MemberOp = "promote" // give it a vote
	OpDemote  MemberOp = "demote"  // take its vote until it is promoted
	OpAddress MemberOp = "address" // change the address of its port between nodes
)

// MemberChange is one change of one member.
type MemberChange struct {
	Op   MemberOp     `json:"verb"`
	Node model.NodeID `json:"node"`
	// Address is the new address, for OpAddress.
	Address string `json:"address,omitempty"`
	// Force makes the change although the quorum would be lost, or the node reports another
	// address.
	Force bool `json:"force,omitempty"`
}

// ChangeMember has the leader change a member, and returns what was done. Errors:
// *consensus.NoQuorumError, consensus.ErrRefused with the reason and what to do.
func (ms *membership) ChangeMember(ctx context.Context, t MemberChange) (did string, err error) {
	body, err := json.Marshal(t)
	if err != nil {
		return "", err
	}
	b, err := ms.raft.AskLeader(ctx, transport.KindChangeMember, body, ms.takeChange)
	if err != nil && t.Op == OpRemove && t.Node == ms.self && ms.WasRemoved() {
		// The others close the connections of a removed node, perhaps before the response has arrived.
		return "removed " + ms.nameAndID(ms.self), nil
	}
	return string(b), err
}

// takeChange changes a member while this node leads.
func (ms *membership) takeChange(ctx context.Context, term *consensus.Term, body []byte) ([]byte, error) {
	var t MemberChange
	if err := json.Unmarshal(body, &t); err != nil || t.Node == "" {
		return nil, transport.Refuse("malformed request to change a member")
	}
	ms.turn.Lock()
	defer ms.turn.Unlock()
	l := leader{ms, term}
	cfg := l.Configuration()
	s, ok := cfg.Find(t.Node)
	if !ok {
		if t.Op == OpRemove {
			return fmt.Appendf(nil, "node %s is no member of the cluster: nothing to do", t.Node), nil
		}
		return nil, transport.Refuse("node %s is no member of the cluster; `tocsin raft list-peers` shows who is", t.Node)
	}
	var did string
	var err error
	switch t.Op {
	case OpRemove:
		did, err = l.removeMember(ctx, cfg, s, t)
	case OpPromote:
		did, err = l.promoteMember(ctx, s)
	case OpDemote:
		did, err = l.demoteMember(ctx, cfg, s, t)
	case OpAddress:
		did, err = l.changeMemberAddress(ctx, cfg, s, t)
	default:
		return nil, transport.Refuse("unknown change %q of a member; is the leader older than the node that asks?", t.Op)
	}
	if err != nil {
		return nil, err
	}
	ms.log.Warn("a member was changed by hand", "verb", string(t.Op), "node", t.Node, "did", did)
	return []byte(did), nil
}

func (l leader) removeMember(ctx context.Context, cfg consensus.Configuration, s consensus.Server, t MemberChange) (string, error) {
	name := l.nameAndID(s.ID)
	if cfg.IsLastVoter(s.ID) {
		return "", transport.Refuse("%s has the only vote: without it there would be no cluster left. To end the cluster, stop the node; to move it, let another node join first", name)
	}
	if err := l.checkQuorumWithout(cfg, s, t.Force, "removing"); err != nil {
		return "", err
	}
	if err := l.remove(ctx, s.ID); err != nil {
		return "", err
	}
	if err := l.setVoteless(ctx, s.ID, false); err != nil {
		return "", err
	}
	return fmt.Sprintf("removed %s. If it still runs, stop it; until then it sends notifications only while it hears of no node with a quorum. "+
		"To let it come back, start it with an empty data folder%s", name, l.keepsKeys()), nil
}

// keepsKeys is the warning that a removed node still has the cluster's keys. It is empty
// where nodes join without a token, or with the operator's certificates.
func (l leader) keepsKeys() string {
	if l.ca.IsOff() || l.ca.JoinPolicy().Require == model.RequireNothing {
		return ""
	}
	return ". It keeps the cluster's authority and gossip key until they are replaced: if it may be in wrong hands, " +
		"`tocsin raft keys rotate ca` and `tocsin raft keys rotate gossip`. It knows the configuration, too, with which it can join again: " +
		"replace the secrets in it, or `tocsin raft token require on`"
}

func (l leader) promoteMember(ctx context.Context, s consensus.Server) (string, error) {
	name := l.nameAndID(s.ID)
	if err := l.setVoteless(ctx, s.ID, false); err != nil {
		return "", err
	}
	if s.Voter {
		return name + " votes already: nothing to do", nil
	}
	m, ok := l.peers.Member(s.ID)
	switch {
	case !ok || !m.Alive:
		return name + " is not there now; it gets its vote when it is back and has caught up", nil
	case !l.wantsVote(s.ID):
		return "", transport.Refuse("%s does not want a vote now: it is stopping, its disk has failed, or it was started without one", name)
	case !l.Follows(ctx, s):
		return name + " gets its vote as soon as it has caught up", nil
	}
	s.Voter = true
	if err := l.Add(ctx, s); err != nil {
		return "", err
	}
	return name + " votes from now on", nil
}

func (l leader) demoteMember(ctx context.Context, cfg consensus.Configuration, s consensus.Server, t MemberChange) (string, error) {
	name := l.nameAndID(s.ID)
	switch {
	case !s.Voter && l.voteless()[s.ID]:
		return name + " has no vote: nothing to do", nil
	case cfg.IsLastVoter(s.ID):
		return "", transport.Refuse("%s has the only vote: promote another node first", name)
	case s.ID == l.self:
		return "", transport.Refuse("%s leads: have another node lead first with `tocsin raft transfer-leadership`", name)
	}
	if s.Voter {
		if err := l.checkQuorumWithout(cfg, s, t.Force, "demoting"); err != nil {
			return "", err
		}
	}
	// Update the list first: otherwise the node would get its vote back at once.
	if err := l.setVoteless(ctx, s.ID, true); err != nil {
		return "", err
	}
	if s.Voter {
		if err := l.Demote(ctx, s.ID); err != nil {
			return "", err
		}
	}
	return name + " has no vote from now on, and gets none before it is promoted", nil
}

func (l leader) changeMemberAddress(ctx context.Context, cfg consensus.Configuration, s consensus.Server, t MemberChange) (string, error) {
	name, to := l.nameAndID(s.ID), t.Address
	if to == "" {
		return "", transport.Refuse("no address is given")
	}
	for _, o := range cfg.Servers {
		if o.Address == to && o.ID != s.ID {
			return "", transport.Refuse("%s has the address %s: change that one first", l.nameAndID(o.ID), to)
		}
	}
	if s.Address == to {
		return fmt.Sprintf("%s has the address %s already: nothing to do", name, to), nil
	}
	if m, ok := l.peers.Member(s.ID); ok && m.Alive && m.Raft != "" && m.Raft != t.Address && !t.Force {
		return "", transport.Refuse("%s is there and says that its address is %s: start it with --raft.advertise-address=%s, and the cluster follows by itself", name, m.Raft, to)
	}
	was := s.Address
	if err := l.readdress(ctx, s, to); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s is looked for at %s from now on, not at %s", name, to, was), nil
}

// checkQuorumWithout returns an error if the other voters would have no quorum without s.
func (ms *membership) checkQuorumWithout(cfg consensus.Configuration, s consensus.Server, force bool, verb string) error {
	if !s.Voter || force {
		return nil
	}
	voters, missing := ms.voters(cfg, s.ID)
	if there := voters - len(missing); there <= voters/2 {
		return transport.Refuse("%s %s would leave %d of %d voters reachable, which is no quorum: bring back or remove %s first, or give --force",
			verb, ms.nameAndID(s.ID), there, voters, strings.Join(missing, " and "))
	}
	return nil
}

// voters counts the voters except one, and names the dead ones.
func (ms *membership) voters(cfg consensus.Configuration, but model.NodeID) (voters int, missing []string) {
	for _, s := range cfg.Servers {
		if !s.Voter || s.ID == but {
			continue
		}
		voters++
		if !ms.peers.IsAlive(s.ID) {
			missing = append(missing, ms.nameAndID(s.ID))
		}
	}
	return voters, missing
}

// nameAndID is how messages name a node.
func (ms *membership) nameAndID(id model.NodeID) string {
	if name := ms.peers.NameOf(id); name != "" && name != string(id) {
		return fmt.Sprintf("node %s (%s)", name, id)
	}
	return fmt.Sprintf("node %s", id)
}

// votelessRecord is the record that lists the demoted nodes.
const votelessRecord = "voteless"

// voteless are the nodes that were demoted and not promoted since.
func (ms *membership) voteless() map[model.NodeID]bool {
	out := make(map[model.NodeID]bool)
	r, ok := ms.opts.Machine.View().Record(model.RecordAutopilot, votelessRecord)
	if !ok {
		return out
	}
	var ids []model.NodeID
	if err := json.Unmarshal(r.Body, &ids); err != nil {
		ms.log.Error("the list of nodes without a vote cannot be read", "err", err)
	}
	for _, id := range ids {
		out[id] = true
	}
	return out
}

// setVoteless adds a node to that list, or removes it.
func (l leader) setVoteless(ctx context.Context, id model.NodeID, on bool) error {
	listed := l.voteless()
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
	rs, err := l.Propose(ctx, command.PutRecord{Record: model.RecordAutopilot, Name: votelessRecord, BaseRev: model.AnyRev, Body: body})
	if err == nil && !rs[0].Done() {
		err = consensus.Rejection(rs[0])
	}
	if err != nil {
		return &transport.Refusal{Verdict: transport.VerdictBusy, Text: err.Error()}
	}
	return nil
}
