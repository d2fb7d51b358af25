package members

import (
	"context"
	"encoding/json"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/transport"
)

// handleJoin adds a node as a non-voter, or updates its address. It runs on the leader and is
// idempotent.
func (m *Manager) handleJoin(ctx context.Context, t *consensus.Term, body []byte) ([]byte, error) {
	var req joinRequest
	if err := json.Unmarshal(body, &req); err != nil || req.ID == "" || req.Address == "" {
		return nil, transport.Refusef("malformed join request")
	}
	if ownCluster := m.identity.Get().Cluster; req.Cluster != "" && req.Cluster != ownCluster {
		return nil, transport.Refusef("this is cluster %s, not %s", ownCluster, req.Cluster)
	}
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	cfg := t.Configuration()
	if s, ok := cfg.Find(req.ID); ok {
		return nil, m.setAddress(ctx, t, s, req.Address)
	}
	if m.departing.Load() {
		return nil, errJoiningOther
	}
	if err := m.checkCommandVersion(req); err != nil {
		return nil, err
	}
	if err := m.removeReplaced(ctx, t, cfg, req); err != nil {
		return nil, err
	}
	m.identity.Update(func(identity *datadir.Identity) { identity.HasOthers = true })
	if err := m.identity.Save(); err != nil {
		return nil, &transport.RemoteError{Code: transport.CodeBusy, Message: err.Error()}
	}
	if err := m.enrollment.CloseIfComplete(ctx, len(t.Configuration().Servers)+1); err != nil {
		return nil, &transport.RemoteError{Code: transport.CodeBusy, Message: err.Error()}
	}
	err := t.Add(ctx, consensus.Server{ID: req.ID, Address: req.Address})
	if err == nil {
		delete(m.expected, req.ID)
		m.log.Info("Added node to the cluster", "node", req.ID, "name", req.Name, "address", req.Address, "replaces", req.Replaces)
	}
	return nil, err
}

// checkCommandVersion refuses a node that is too old to apply the cluster's log.
func (m *Manager) checkCommandVersion(req joinRequest) error {
	if required := m.raft.CommandVersion(); req.Commands < required {
		return transport.Refusef("node %s supports commands up to version %d, but this cluster uses version %d; upgrade it first",
			req.ID, req.Commands, required)
	}
	return nil
}

// setAddress changes a member's address without changing whether it votes.
func (m *Manager) setAddress(ctx context.Context, t *consensus.Term, s consensus.Server, address string) error {
	if s.Address == address {
		return nil
	}
	s.Address = address
	return t.Add(ctx, s)
}

// removeReplaced removes the members that the joining node replaces. These are the node's former
// ID, if it lost its log, and any dead member that has the same address. A live member is never
// removed.
//
// The joining node must respond at the address that it advertises. Otherwise a mistyped address
// could remove a member that is only restarting.
func (m *Manager) removeReplaced(ctx context.Context, t *consensus.Term, cfg consensus.Configuration, req joinRequest) error {
	for _, s := range cfg.Servers {
		if s.ID != req.Replaces && s.Address != req.Address {
			continue
		}
		peer, ok := m.peers.Member(s.ID)
		if s.ID == m.self || ok && peer.Alive && peer.Meta.Raft == s.Address && !m.peers.HasTakenAddress(ctx, req.ID, s.ID, s.Address) {
			return transport.Refusef("node %s is alive at %s", s.ID, s.Address)
		}
		if !m.peers.IsReachable(ctx, req.ID, req.Address) {
			return transport.Refusef("member %s has this address, and the joining node does not respond there", s.ID)
		}
		if t.Configuration().IsLastVoter(s.ID) {
			return transport.Refusef("node %s is the only voter", s.ID)
		}
		if err := m.remove(ctx, t, s.ID); err != nil {
			return err
		}
		m.log.Warn("Removed member that a joining node replaces", "node", s.ID, "address", s.Address, "new_node", req.ID)
	}
	return nil
}
