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
	shortestDead     = 10 * time.Minute
	defaultMinQuorum = 3
	cleanupInterval  = 5 * time.Second
)

// ErrAutopilot says that the autopilot's settings are out of range.
var ErrAutopilot = model.Errorf(model.ErrInvalid, "bad autopilot settings")

// AutopilotOf returns the autopilot's settings in a state.
func AutopilotOf(v *fsm.View) model.Autopilot {
	a := model.Autopilot{DeadAfterSeconds: int64(defaultDeadAfter / time.Second), MinQuorum: defaultMinQuorum}
	if r, ok := v.Record(model.RecordAutopilot, autopilotRecord); ok {
		_ = json.Unmarshal(r.Body, &a) // the defaults stay where it cannot be read
	}
	return a
}

// Autopilot returns the settings in this node's state.
func (m *Manager) Autopilot() model.Autopilot { return AutopilotOf(m.opts.Machine.View()) }

// SetAutopilot changes the settings, in the name of who. Errors: ErrAutopilot,
// those of Propose.
func (m *Manager) SetAutopilot(ctx context.Context, who model.Actor, a model.Autopilot) error {
	switch {
	case a.DeadAfterSeconds < int64(shortestDead/time.Second) || a.DeadAfterSeconds > 366*24*3600:
		return fmt.Errorf("%w: a member must be gone for 10 minutes at least, and a year at most, before it is removed", ErrAutopilot)
	case a.MinQuorum < 1 || a.MinQuorum > 99:
		return fmt.Errorf("%w: the least number of voters must be from 1 to 99", ErrAutopilot)
	}
	body, err := json.Marshal(a)
	if err != nil {
		return err
	}
	put := command.PutRecord{Record: model.RecordAutopilot, Name: autopilotRecord, BaseRev: model.AnyRev, Body: body}
	rs, err := m.raft.ProposeAs(ctx, who, command.As(put, "autopilot.set", autopilotRecord, string(body)))
	if err == nil && !rs[0].Done() {
		err = consensus.Rejection(rs[0])
	}
	return err
}

// cleanUp removes one member that has been dead for long, if the settings allow it. Each new leader
// counts that time from zero.
func (l *duties) cleanUp(ctx context.Context) {
	a, cfg := l.m.Autopilot(), l.term.Configuration()
	alive := l.noteGone(cfg)
	if !a.Cleanup {
		return
	}
	for _, s := range cfg.Servers {
		since, dead := l.gone[s.ID]
		if !dead || time.Since(since) < time.Duration(a.DeadAfterSeconds)*time.Second {
			continue
		}
		if why := l.mayCleanUp(ctx, cfg, s, a, alive); why != "" {
			l.m.log.Debug("a dead member stays", "node", s.ID, "why", why)
			continue
		}
		if l.removeDead(ctx, cfg, s) {
			l.m.log.Warn("the autopilot removed a member that was gone; to let it come back, start it with an empty data folder",
				"node", s.ID, "address", s.Address, "gone_for", time.Since(since).Round(time.Second))
		}
		return // one at a time: cfg is out of date
	}
}

// noteGone records since when members are dead, and returns the live ones.
func (l *duties) noteGone(cfg consensus.Configuration) (alive []consensus.Server) {
	for _, s := range cfg.Servers {
		if l.m.peers.IsAlive(s.ID) {
			delete(l.gone, s.ID)
			alive = append(alive, s)
		} else if _, known := l.gone[s.ID]; !known {
			l.gone[s.ID] = time.Now()
		}
	}
	return alive
}

// mayCleanUp returns why a dead member must stay, or "": too few voters would be left, the live ones
// would have no quorum, or a node is still catching up.
func (l *duties) mayCleanUp(ctx context.Context, cfg consensus.Configuration, s consensus.Server, a model.Autopilot, alive []consensus.Server) string {
	voters, there := 0, 0
	for _, o := range cfg.Servers {
		if o.Voter && o.ID != s.ID {
			voters++
		}
	}
	for _, o := range alive {
		if o.Voter {
			there++
		}
		if o.ID != l.m.self && !l.term.Follows(ctx, o) {
			return fmt.Sprintf("node %s is catching up", o.ID)
		}
	}
	switch {
	case s.Voter && voters < a.MinQuorum:
		return fmt.Sprintf("%d voters would be left, and %d are wanted", voters, a.MinQuorum)
	case there <= voters/2:
		return "those that are there would be no quorum"
	}
	return ""
}

// removeDead removes a dead member unless cfg is out of date, and reports whether it did. The caller
// retries.
func (l *duties) removeDead(ctx context.Context, cfg consensus.Configuration, s consensus.Server) bool {
	l.m.turn.Lock()
	defer l.m.turn.Unlock()
	if l.changedSince(cfg) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	err := l.m.remove(ctx, l.term, s.ID)
	var refusal *transport.Refusal
	if errors.As(err, &refusal) && l.term.Context().Err() == nil {
		l.m.log.Warn("removing a dead member failed; it will be tried again", "node", s.ID, "err", err)
	}
	return err == nil && l.term.Context().Err() == nil
}

// A new member gets its vote when it has reported twice in a row that it has caught up. The leader
// asks at the member's Raft address, so a mistyped address never becomes a voter. The member that it
// replaces is removed first.
const (
	promoteInterval = 150 * time.Millisecond
	promoteChecks   = 2
)

// promoteNext gives a vote to the first node that has caught up.
func (l *duties) promoteNext(ctx context.Context) {
	cfg := l.term.Configuration()
	for _, s := range cfg.Servers {
		if s.Voter || !l.m.wantsVote(s.ID) {
			delete(l.checks, s.ID)
			continue
		}
		if !l.term.Follows(ctx, s) {
			l.checks[s.ID] = 0
			continue
		}
		if l.checks[s.ID]++; l.checks[s.ID] < promoteChecks {
			continue
		}
		old, wait := replaced(l.namesakes(ctx, cfg, s))
		if wait {
			continue
		}
		if old != nil {
			l.replace(ctx, cfg, *old, s)
		} else {
			l.promote(ctx, cfg, s)
		}
		return // cfg is out of date
	}
}

// wantsVote reports whether a node is there, and was neither demoted nor started without a vote.
func (m *Manager) wantsVote(id model.NodeID) bool {
	peer, ok := m.peers.Member(id)
	return ok && peer.Alive && !m.IsDemoted(id) && peer.Is(gossip.FlagVoter) && !peer.Is(gossip.FlagStorageFailed) && !peer.Is(gossip.FlagDraining)
}

// changedSince reports whether the members differ from cfg. The duties probe nodes without holding
// m.turn, so they check this once they hold it.
func (l *duties) changedSince(cfg consensus.Configuration) bool {
	return !slices.Equal(cfg.Servers, l.term.Configuration().Servers)
}

// promote gives s its vote, unless it was demoted meanwhile or cfg is out of date.
func (l *duties) promote(ctx context.Context, cfg consensus.Configuration, s consensus.Server) {
	l.m.turn.Lock()
	defer l.m.turn.Unlock()
	if l.changedSince(cfg) || !l.m.wantsVote(s.ID) {
		return
	}
	s.Voter = true
	if err := l.term.Add(ctx, s); err != nil {
		if ctx.Err() == nil {
			l.m.log.Warn("giving a node its vote failed", "node", s.ID, "err", err)
		}
		return
	}
	l.m.log.Info("node has caught up and votes from now on", "node", s.ID, "address", s.Address)
}

// A node that comes back with an empty data folder has a new ID, so it is a new member. It replaces the
// member of the same name, if that one is unreachable. Only then does it get its vote; otherwise each such
// restart would add a voter that never comes back.

// restartTime is how long a member must be out of reach before a new one replaces it. A
// machine that only restarts keeps its place.
const restartTime = time.Minute

// presence is whether a member is alive.
type presence int

const (
	gone   presence = iota
	silent          // it does not answer the leader, and may come back
	here
)

// namesake is a member with the name of a new one.
type namesake struct {
	consensus.Server
	presence
}

// replaced returns the member that a new one replaces next, of all that have its name; nil if there is none.
// wait: one of them may be alive.
//
// If another living node has the name, or if two voters had it, the name proves nothing, and nobody is
// removed.
func replaced(same []namesake) (next *consensus.Server, wait bool) {
	voters := 0
	for i := range same {
		switch s := &same[i]; {
		case s.presence == here:
			return nil, false
		case s.presence == silent:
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

// namesakes returns the other members with the name of s.
func (l *duties) namesakes(ctx context.Context, cfg consensus.Configuration, s consensus.Server) (same []namesake) {
	name := l.m.peers.NameOf(s.ID)
	for _, o := range cfg.Servers {
		if o.ID != s.ID && name != "" && l.m.peers.NameOf(o.ID) == name {
			same = append(same, namesake{o, l.presenceOf(ctx, o)})
		}
	}
	return same
}

// presenceOf probes a member: gossip takes seconds to notice a dead one.
func (l *duties) presenceOf(ctx context.Context, s consensus.Server) presence {
	if s.ID == l.m.self || l.m.peers.Answers(ctx, s.ID, l.m.raft.Address(s.ID)) {
		delete(l.absent, s.ID)
		return here
	}
	since, known := l.absent[s.ID]
	if !known {
		since = time.Now()
		l.absent[s.ID] = since
	}
	if peer, ok := l.m.peers.Member(s.ID); ok && peer.Alive || time.Since(since) < restartTime {
		return silent
	}
	return gone
}

// replace removes a dead member for a new one of its name.
func (l *duties) replace(ctx context.Context, cfg consensus.Configuration, old, by consensus.Server) {
	if err := l.m.checkQuorumWithout(cfg, old, false, "replacing"); err != nil {
		l.m.log.Debug("a dead member is not replaced yet", "node", old.ID, "new_node", by.ID, "err", err)
		return
	}
	if l.removeDead(ctx, cfg, old) {
		l.m.log.Warn("removed a member that is gone: a new node of its name replaces it", "node", old.ID, "address", old.Address, "new_node", by.ID)
	}
}
