package members

import (
	"context"
	"fmt"
	"strings"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/transport"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func (m *Manager) remove(ctx context.Context, t *consensus.Term, id model.NodeID) error {
	if err := t.Remove(ctx, id); err != nil {
		return err
	}
	if id == m.self {
		return nil // not the leader any more; the next one notes it, see settleRemovals
	}
	if len(t.Configuration().Servers) == 1 {
		m.identity.Update(func(to *datadir.Identity) { to.HasOthers = false })
	}
	return m.recordRemoval(ctx, t, id)
}

// recordRemoval records a node's removal in the state.
func (m *Manager) recordRemoval(ctx context.Context, t *consensus.Term, id model.NodeID) error {
	if err := m.ca.SetRemoved(ctx, t, id, true); err != nil {
		return err
	}
	_, err := t.Propose(ctx, command.RemoveNode{ID: id})
	return err
}

// recordPendingRemovals records the removals that the previous leader could not, because it removed itself or
// failed midway. Otherwise those nodes would still be trusted.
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
				m.log.Warn("that a node was removed cannot be noted; the next leader tries again", "node", node.ID, "err", err)
			}
			return
		}
		m.log.Info("noted that a node was removed", "node", node.ID, "name", node.Name)
	}
}

func (m *Manager) removeMember(ctx context.Context, t *consensus.Term, cfg consensus.Configuration, s consensus.Server, c Change) (string, error) {
	name := m.nameAndID(s.ID)
	if cfg.IsLastVoter(s.ID) {
		return "", transport.Refusef("%s has the only vote: without it there would be no cluster left. To end the cluster, stop the node; to move it, let another node join first", name)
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

// checkQuorumWithout returns an error if the other voters would have no quorum without s.
func (m *Manager) checkQuorumWithout(cfg consensus.Configuration, s consensus.Server, force bool, verb string) error {
	if !s.Voter || force {
		return nil
	}
	voters, missing := m.countOtherVoters(cfg, s.ID)
	if reachable := voters - len(missing); reachable <= voters/2 {
		return transport.Refusef("%s %s would leave %d of %d voters reachable, which is no quorum: bring back or remove %s first, or give --force",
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
