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

// A new member gets its vote when it has reported twice in a row that it has caught up. The leader
// asks at the member's Raft address, so a mistyped address never becomes a voter. The member that it
// replaces is removed first.
const (
	promoteInterval = 150 * time.Millisecond
	promoteChecks   = 2
)

// promoteNext gives a vote to the first node that has caught up.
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
		old, wait := chooseReplaced(a.sameNameMembers(ctx, cfg, s))
		if wait {
			continue
		}
		if old != nil {
			a.replace(ctx, cfg, *old, s)
		} else {
			a.promote(ctx, cfg, s)
		}
		return // cfg is out of date
	}
}

// isPromotable reports whether a node is there, and was neither demoted nor started without a vote.
func (m *Manager) isPromotable(id model.NodeID) bool {
	peer, ok := m.peers.Member(id)
	return ok && peer.Alive && !m.IsDemoted(id) && peer.Meta.Has(gossip.FlagVoter) && !peer.Meta.Has(gossip.FlagStorageFailed) && !peer.Meta.Has(gossip.FlagDraining)
}

// promote gives s its vote, unless it was demoted meanwhile or cfg is out of date.
func (a *autopilot) promote(ctx context.Context, cfg consensus.Configuration, s consensus.Server) {
	a.m.changeMu.Lock()
	defer a.m.changeMu.Unlock()
	if a.hasChanged(cfg) || !a.m.isPromotable(s.ID) {
		return
	}
	s.Voter = true
	if err := a.term.Add(ctx, s); err != nil {
		if ctx.Err() == nil {
			a.m.log.Warn("giving a node its vote failed", "node", s.ID, "err", err)
		}
		return
	}
	a.m.log.Info("node has caught up and votes from now on", "node", s.ID, "address", s.Address)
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
		return "", transport.Refusef("%s does not want a vote now: it is stopping, its disk has failed, or it was started without one", name)
	case !t.IsCaughtUp(ctx, s):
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
		return "", transport.Refusef("%s has the only vote: promote another node first", name)
	case s.ID == m.self:
		return "", transport.Refusef("%s leads: have another node lead first with `tocsin raft transfer-leadership`", name)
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
		err = consensus.RejectionError(rs[0])
	}
	if err != nil {
		return &transport.RemoteError{Code: transport.CodeBusy, Message: err.Error()}
	}
	return nil
}
