package members

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/transport"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
)

// removeRequest is the body of transport.RouteRemove.
type removeRequest struct {
	Node  model.NodeID `json:"node"`
	Force bool         `json:"force,omitempty"`
}

// Remove asks the leader to remove a member, and returns a message for the operator. It succeeds if
// the node is not a member. Unless force is set, the leader refuses a removal that would cost the
// quorum. Remove returns a *consensus.NoQuorumError if there is no leader, and consensus.ErrRefused
// with the reason if the leader refuses.
func (m *Manager) Remove(ctx context.Context, id model.NodeID, force bool) (message string, err error) {
	body, err := json.Marshal(removeRequest{Node: id, Force: force})
	if err != nil {
		return "", err
	}
	b, err := m.raft.CallLeader(ctx, transport.RouteRemove, body, m.handleRemove)
	if err != nil && id == m.self && m.WasRemoved() {
		// Members close their connections to a removed node, possibly before the response arrives.
		return "removed " + m.nameAndID(m.self), nil
	}
	return string(b), err
}

// handleRemove serves Remove on the leader.
func (m *Manager) handleRemove(ctx context.Context, t *consensus.Term, body []byte) ([]byte, error) {
	var req removeRequest
	if err := json.Unmarshal(body, &req); err != nil || req.Node == "" {
		return nil, transport.Refusef("malformed request to remove a member")
	}
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	cfg, name := t.Configuration(), m.nameAndID(req.Node)
	s, ok := cfg.Find(req.Node)
	if !ok {
		return fmt.Appendf(nil, "node %s is not a member of the cluster: nothing to do", req.Node), nil
	}
	if cfg.IsLastVoter(s.ID) {
		return nil, transport.Refusef("%s is the only voter, so removing it would destroy the cluster. "+
			"To shut the cluster down, stop the node; to move it, add another node first", name)
	}
	// Query the other voters. A node still counts as alive if its disk has failed, and for several
	// seconds after it has lost power.
	canVote := func(id model.NodeID) bool {
		other, _ := cfg.Find(id)
		return id == m.self || m.peers.IsAlive(id) && t.IsCaughtUp(ctx, other)
	}
	if err := m.checkQuorumWithout(cfg, s, req.Force, canVote); err != nil {
		return nil, err
	}
	if err := m.remove(ctx, t, s.ID); err != nil {
		return nil, err
	}
	m.log.Warn("Operator removed a member", "node", s.ID, "address", s.Address)
	lockOut := "run `tocsin raft token require on`, revoke its join tokens"
	if m.enrollment.UsesExternalCertificates() {
		lockOut = "replace the CA of --cluster.tls-config, because its certificate lets it join again"
	}
	return fmt.Appendf(nil,
		"removed %s. If it is still running, stop it; until then it sends notifications only while it cannot reach a node with a quorum. "+
			"To add it again, run `tocsin raft join ADDRESS` on it. It still has the cluster key and the configuration's secrets. "+
			"If it may be compromised, %s, and follow \"Lock out a compromised node\" in `tocsin help security-nodes`", name, lockOut), nil
}

// remove removes a member from the Raft configuration and records the removal. The caller must hold
// m.changeMu.
func (m *Manager) remove(ctx context.Context, t *consensus.Term, id model.NodeID) error {
	if err := t.Remove(ctx, id); err != nil {
		return err
	}
	if id == m.self {
		return nil // the next leader records the removal in recordPendingRemovals
	}
	if len(t.Configuration().Servers) == 1 {
		m.identity.Update(func(identity *datadir.Identity) { identity.HasOthers = false })
	}
	return m.recordRemoval(ctx, t, id)
}

// recordRemoval records a node's removal in the replicated state, so that members refuse it.
func (m *Manager) recordRemoval(ctx context.Context, t *consensus.Term, id model.NodeID) error {
	if err := m.enrollment.MarkRemoved(ctx, t, id); err != nil {
		return err
	}
	_, err := t.Propose(ctx, backup.RemoveNodes(m.opts.Machine.View(), id)...)
	return err
}

// recordPendingRemovals records the removals that the previous leader left unfinished. That happens
// if the leader removed itself, or failed midway. Until its removal is recorded, a node is still
// trusted.
func (m *Manager) recordPendingRemovals(ctx context.Context, t *consensus.Term) {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	cfg := t.Configuration()
	for node := range m.opts.Machine.View().Nodes() {
		if cfg.Has(node.ID) {
			continue
		}
		if err := m.recordRemoval(ctx, t, node.ID); err != nil {
			if ctx.Err() == nil {
				m.log.Warn("Failed to record node removal; the next leader will retry", "node", node.ID, "err", err)
			}
			return
		}
		m.log.Info("Recorded node removal", "node", node.ID, "name", node.Name)
	}
}

// checkQuorumWithout returns an error if the other voters would have no quorum without s. If force
// is set, it skips the check.
func (m *Manager) checkQuorumWithout(cfg consensus.Configuration, s consensus.Server, force bool, isAlive func(model.NodeID) bool) error {
	if !s.Voter || force {
		return nil
	}
	voters, missing := m.countOtherVoters(cfg, s.ID, isAlive)
	if reachable := voters - len(missing); reachable <= voters/2 {
		return transport.Refusef("removing %s would leave %d of %d voters reachable, which is not a quorum; "+
			"bring back or remove %s first, or use --force",
			m.nameAndID(s.ID), reachable, voters, strings.Join(missing, " and "))
	}
	return nil
}

// countOtherVoters counts the voters, leaving out the excluded node. It also returns the names of
// the counted voters that are dead.
func (m *Manager) countOtherVoters(
	cfg consensus.Configuration, excluded model.NodeID, isAlive func(model.NodeID) bool,
) (voters int, missing []string) {
	for _, s := range cfg.Servers {
		if !s.Voter || s.ID == excluded {
			continue
		}
		voters++
		if !isAlive(s.ID) {
			missing = append(missing, m.nameAndID(s.ID))
		}
	}
	return voters, missing
}
