package members

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
	"tocsin/cluster/transport"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// A new member is promoted after it has reported twice in a row that it has caught up. The leader
// requests these reports at the member's Raft address, so a member with a mistyped address never
// becomes a voter. If the new member replaces an old member, the old member is removed first.
const (
	promoteInterval = 150 * time.Millisecond
	promoteChecks   = 2
)

// promoteNext promotes the first non-voter that has caught up.
func (a *autopilot) promoteNext(ctx context.Context) {
	cfg := a.term.Configuration()
	for _, s := range cfg.Servers {
		if s.Voter || !a.m.isPromotable(s.ID) {
			delete(a.caughtUpCount, s.ID)
			continue
		}
		if !a.term.IsCaughtUp(ctx, s) {
			a.caughtUpCount[s.ID] = 0
			continue
		}
		if a.caughtUpCount[s.ID]++; a.caughtUpCount[s.ID] < promoteChecks {
			continue
		}
		replaced, wait := chooseReplaced(a.sameNameMembers(ctx, cfg, s))
		if wait {
			continue
		}
		if replaced != nil {
			a.replace(ctx, cfg, *replaced, s)
		} else {
			a.promote(ctx, cfg, s)
		}
		return // cfg is stale now
	}
}

// isPromotable reports whether a node is alive, has not been demoted, has a working disk and is not
// stopping.
func (m *Manager) isPromotable(id model.NodeID) bool {
	peer, ok := m.peers.Member(id)
	return ok && peer.Alive && !m.IsDemoted(id) && peer.Meta.Has(gossip.FlagVoter) && !peer.Meta.Has(gossip.FlagStorageFailed) && !peer.Meta.Has(gossip.FlagDraining)
}

// promote makes s a voter. It does nothing if cfg is stale or s is no longer promotable.
func (a *autopilot) promote(ctx context.Context, cfg consensus.Configuration, s consensus.Server) {
	a.m.changeMu.Lock()
	defer a.m.changeMu.Unlock()
	if a.hasChanged(cfg) || !a.m.isPromotable(s.ID) {
		return
	}
	s.Voter = true
	if err := a.term.Add(ctx, s); err != nil {
		if ctx.Err() == nil {
			a.m.log.Warn("Failed to promote node to voter", "node", s.ID, "err", err)
		}
		return
	}
	a.m.log.Info("Promoted node to voter", "node", s.ID, "address", s.Address)
}

func (m *Manager) promoteMember(ctx context.Context, t *consensus.Term, s consensus.Server) (string, error) {
	name := m.nameAndID(s.ID)
	if err := m.setDemoted(ctx, t, s.ID, false); err != nil {
		return "", err
	}
	if s.Voter {
		return name + " is already a voter: nothing to do", nil
	}
	peer, ok := m.peers.Member(s.ID)
	switch {
	case !ok || !peer.Alive:
		return name + " is not reachable; it will be promoted when it is back and has caught up", nil
	case !m.isPromotable(s.ID):
		return "", transport.Refusef("%s cannot be promoted now: it is stopping, or its disk has failed", name)
	case !t.IsCaughtUp(ctx, s):
		return name + " will be promoted as soon as it has caught up", nil
	}
	s.Voter = true
	if err := t.Add(ctx, s); err != nil {
		return "", err
	}
	return name + " is now a voter", nil
}

func (m *Manager) demoteMember(ctx context.Context, t *consensus.Term, cfg consensus.Configuration, s consensus.Server, c Change) (string, error) {
	name := m.nameAndID(s.ID)
	switch {
	case !s.Voter && m.IsDemoted(s.ID):
		return name + " is already a non-voter: nothing to do", nil
	case cfg.IsLastVoter(s.ID):
		return "", transport.Refusef("%s is the only voter; promote another node first", name)
	case s.ID == m.self:
		return "", transport.Refusef("%s is the leader; run `tocsin raft transfer-leadership` first", name)
	}
	if s.Voter {
		if err := m.checkQuorumWithout(cfg, s, c.Force, "demoting"); err != nil {
			return "", err
		}
	}
	// Record the demotion first, because otherwise the autopilot would promote the node again at
	// once.
	if err := m.setDemoted(ctx, t, s.ID, true); err != nil {
		return "", err
	}
	if s.Voter {
		if err := t.Demote(ctx, s.ID); err != nil {
			return "", err
		}
	}
	return name + " is now a non-voter, and remains one until it is promoted", nil
}

// demotedRecord names the record that lists the demoted nodes.
const demotedRecord = "voteless"

// demotedNodes returns the nodes that were demoted and have not been promoted since.
func (m *Manager) demotedNodes() map[model.NodeID]bool {
	out := make(map[model.NodeID]bool)
	r, ok := m.opts.Machine.View().Record(model.RecordAutopilot, demotedRecord)
	if !ok {
		return out
	}
	var ids []model.NodeID
	if err := json.Unmarshal(r.Body, &ids); err != nil {
		m.log.Error("Failed to read the list of demoted nodes", "err", err)
	}
	for _, id := range ids {
		out[id] = true
	}
	return out
}

// IsDemoted reports whether a node was demoted and has not been promoted since.
func (m *Manager) IsDemoted(id model.NodeID) bool { return m.demotedNodes()[id] }

// setDemoted adds a node to the list of demoted nodes, or removes it from the list.
func (m *Manager) setDemoted(ctx context.Context, t *consensus.Term, id model.NodeID, demoted bool) error {
	listed := m.demotedNodes()
	if listed[id] == demoted {
		return nil
	}
	listed[id] = demoted
	ids := []model.NodeID{}
	for id, demoted := range listed {
		if demoted {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	body, err := json.Marshal(ids)
	if err != nil {
		return err
	}
	results, err := t.Propose(ctx, command.PutRecord{Record: model.RecordAutopilot, Name: demotedRecord, BaseRev: model.AnyRev, Body: body})
	if err == nil && !results[0].OK() {
		err = consensus.RejectionError(results[0])
	}
	if err != nil {
		return &transport.RemoteError{Code: transport.CodeBusy, Message: err.Error()}
	}
	return nil
}
