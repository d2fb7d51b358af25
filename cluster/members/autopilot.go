package members

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The default and the bounds of Autopilot.
const (
	autopilotRecord  = "settings"
	defaultDeadAfter = 24 * time.Hour
	minDeadAfter     = 10 * time.Minute
	defaultMinQuorum = 3
	cleanupInterval  = 5 * time.Second
)

// ErrAutopilot says that the autopilot's settings are out of range.
var ErrAutopilot = model.Errorf(model.ErrInvalid, "bad autopilot settings")

// autopilotSettings returns the autopilot's settings in a state.
func autopilotSettings(v *fsm.View) model.Autopilot {
	settings := model.Autopilot{DeadAfterSeconds: int64(defaultDeadAfter / time.Second), MinQuorum: defaultMinQuorum}
	if r, ok := v.Record(model.RecordAutopilot, autopilotRecord); ok {
		_ = json.Unmarshal(r.Body, &settings) // the defaults stay where it cannot be read
	}
	return settings
}

// Autopilot returns the settings in this node's state.
func (m *Manager) Autopilot() model.Autopilot { return autopilotSettings(m.opts.Machine.View()) }

// SetAutopilot changes the settings, in the name of who. Errors: ErrAutopilot,
// those of Propose.
func (m *Manager) SetAutopilot(ctx context.Context, actor model.Actor, settings model.Autopilot) error {
	switch {
	case settings.DeadAfterSeconds < int64(minDeadAfter/time.Second) || settings.DeadAfterSeconds > 366*24*3600:
		return fmt.Errorf("%w: a member must be gone for 10 minutes at least, and a year at most, before it is removed", ErrAutopilot)
	case settings.MinQuorum < 1 || settings.MinQuorum > 99:
		return fmt.Errorf("%w: the least number of voters must be from 1 to 99", ErrAutopilot)
	}
	body, err := json.Marshal(settings)
	if err != nil {
		return err
	}
	put := command.PutRecord{Record: model.RecordAutopilot, Name: autopilotRecord, BaseRev: model.AnyRev, Body: body}
	rs, err := m.raft.ProposeAs(ctx, actor, command.As(put, "autopilot.set", autopilotRecord, string(body)))
	if err == nil && !rs[0].Done() {
		err = consensus.Rejection(rs[0])
	}
	return err
}

// cleanUp removes one member that has been dead for long, if the settings allow it. Each new leader
// counts that time from zero.
func (a *autopilot) cleanUp(ctx context.Context) {
	settings, cfg := a.m.Autopilot(), a.term.Configuration()
	alive := a.trackDead(cfg)
	if !settings.Cleanup {
		return
	}
	for _, s := range cfg.Servers {
		since, dead := a.deadSince[s.ID]
		if !dead || time.Since(since) < time.Duration(settings.DeadAfterSeconds)*time.Second {
			continue
		}
		if reason := a.reasonToKeep(ctx, cfg, s, settings, alive); reason != "" {
			a.m.log.Debug("a dead member stays", "node", s.ID, "why", reason)
			continue
		}
		if a.removeDead(ctx, cfg, s) {
			a.m.log.Warn("the autopilot removed a member that was gone; to let it come back, start it with an empty data folder",
				"node", s.ID, "address", s.Address, "gone_for", time.Since(since).Round(time.Second))
		}
		return // one at a time: cfg is out of date
	}
}

// trackDead records since when members are dead, and returns the live ones.
func (a *autopilot) trackDead(cfg consensus.Configuration) (alive []consensus.Server) {
	for _, s := range cfg.Servers {
		if a.m.peers.IsAlive(s.ID) {
			delete(a.deadSince, s.ID)
			alive = append(alive, s)
		} else if _, known := a.deadSince[s.ID]; !known {
			a.deadSince[s.ID] = time.Now()
		}
	}
	return alive
}

// reasonToKeep returns why a dead member must stay, or "": too few voters would be left, the live ones
// would have no quorum, or a node is still catching up.
func (a *autopilot) reasonToKeep(ctx context.Context, cfg consensus.Configuration, s consensus.Server, settings model.Autopilot, alive []consensus.Server) string {
	voters, reachable := 0, 0
	for _, o := range cfg.Servers {
		if o.Voter && o.ID != s.ID {
			voters++
		}
	}
	for _, o := range alive {
		if o.Voter {
			reachable++
		}
		if o.ID != a.m.self && !a.term.Follows(ctx, o) {
			return fmt.Sprintf("node %s is catching up", o.ID)
		}
	}
	switch {
	case s.Voter && voters < settings.MinQuorum:
		return fmt.Sprintf("%d voters would be left, and %d are wanted", voters, settings.MinQuorum)
	case reachable <= voters/2:
		return "those that are there would be no quorum"
	}
	return ""
}

// removeDead removes a dead member unless cfg is out of date, and reports whether it did. The caller
// retries.
func (a *autopilot) removeDead(ctx context.Context, cfg consensus.Configuration, s consensus.Server) bool {
	a.m.changeMu.Lock()
	defer a.m.changeMu.Unlock()
	if a.hasChanged(cfg) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err := a.m.remove(ctx, a.term, s.ID)
	var refusal *transport.Refusal
	if errors.As(err, &refusal) && a.term.Context().Err() == nil {
		a.m.log.Warn("removing a dead member failed; it will be tried again", "node", s.ID, "err", err)
	}
	return err == nil && a.term.Context().Err() == nil
}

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
		if !a.term.Follows(ctx, s) {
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
	return ok && peer.Alive && !m.IsDemoted(id) && peer.Is(gossip.FlagVoter) && !peer.Is(gossip.FlagStorageFailed) && !peer.Is(gossip.FlagDraining)
}

// hasChanged reports whether the members differ from cfg. The duties probe nodes without holding
// m.turn, so they check this once they hold it.
func (a *autopilot) hasChanged(cfg consensus.Configuration) bool {
	return !slices.Equal(cfg.Servers, a.term.Configuration().Servers)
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

// A node that comes back with an empty data folder has a new ID, so it is a new member. It replaces the
// member of the same name, if that one is unreachable. Only then does it get its vote; otherwise each such
// restart would add a voter that never comes back.

// replaceDelay is how long a member must be out of reach before a new one replaces it. A
// machine that only restarts keeps its place.
const replaceDelay = time.Minute

// presence is whether a member is alive.
type presence int

const (
	presenceDead        presence = iota
	presenceUnreachable          // it does not answer the leader, and may come back
	presenceAlive
)

// sameNameMember is a member with the name of a new one.
type sameNameMember struct {
	consensus.Server
	presence
}

// chooseReplaced returns the member that a new one replaces next, of all that have its name; nil if there is none.
// wait: one of them may be alive.
//
// If another living node has the name, or if two voters had it, the name proves nothing, and nobody is
// removed.
func chooseReplaced(same []sameNameMember) (next *consensus.Server, wait bool) {
	voters := 0
	for i := range same {
		switch s := &same[i]; {
		case s.presence == presenceAlive:
			return nil, false
		case s.presence == presenceUnreachable:
			wait = true
		case s.Voter:
			voters++
		}
	}
	for i := range same {
		if s := &same[i]; !wait && (!s.Voter || voters == 1) {
			return &s.Server, false
		}
	}
	return nil, wait
}

// sameNameMembers returns the other members with the name of s.
func (a *autopilot) sameNameMembers(ctx context.Context, cfg consensus.Configuration, s consensus.Server) (same []sameNameMember) {
	name := a.m.peers.NameOf(s.ID)
	for _, o := range cfg.Servers {
		if o.ID != s.ID && name != "" && a.m.peers.NameOf(o.ID) == name {
			same = append(same, sameNameMember{o, a.presenceOf(ctx, o)})
		}
	}
	return same
}

// presenceOf probes a member: gossip takes seconds to notice a dead one.
func (a *autopilot) presenceOf(ctx context.Context, s consensus.Server) presence {
	if s.ID == a.m.self || a.m.peers.IsReachable(ctx, s.ID, a.m.raft.Address(s.ID)) {
		delete(a.unreachableSince, s.ID)
		return presenceAlive
	}
	since, known := a.unreachableSince[s.ID]
	if !known {
		since = time.Now()
		a.unreachableSince[s.ID] = since
	}
	if peer, ok := a.m.peers.Member(s.ID); ok && peer.Alive || time.Since(since) < replaceDelay {
		return presenceUnreachable
	}
	return presenceDead
}

// replace removes a dead member for a new one of its name.
func (a *autopilot) replace(ctx context.Context, cfg consensus.Configuration, old, replacement consensus.Server) {
	if err := a.m.checkQuorumWithout(cfg, old, false, "replacing"); err != nil {
		a.m.log.Debug("a dead member is not replaced yet", "node", old.ID, "new_node", replacement.ID, "err", err)
		return
	}
	if a.removeDead(ctx, cfg, old) {
		a.m.log.Warn("removed a member that is gone: a new node of its name replaces it", "node", old.ID, "address", old.Address, "new_node", replacement.ID)
	}
}
