package members

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The record name, defaults and limits of the autopilot settings.
const (
	autopilotRecord  = "settings"
	defaultDeadAfter = 24 * time.Hour
	minDeadAfter     = 10 * time.Minute
	defaultMinQuorum = 3
	cleanupInterval  = 5 * time.Second
)

// ErrAutopilot means that an autopilot setting is out of range.
var ErrAutopilot = model.Errorf(model.ErrInvalid, "invalid autopilot settings")

// autopilotSettings returns the settings stored in v, or the defaults.
func autopilotSettings(v *fsm.View) model.Autopilot {
	settings := model.Autopilot{DeadAfterSeconds: int64(defaultDeadAfter / time.Second), MinQuorum: defaultMinQuorum}
	if r, ok := v.Record(model.RecordAutopilot, autopilotRecord); ok {
		_ = json.Unmarshal(r.Body, &settings) // an unreadable record leaves the defaults
	}
	return settings
}

// Autopilot returns the autopilot settings from this node's state.
func (m *Manager) Autopilot() model.Autopilot { return autopilotSettings(m.opts.Machine.View()) }

// SetAutopilot replaces the autopilot settings on behalf of actor. DeadAfterSeconds must be between
// 10 minutes and 366 days, and MinQuorum between 1 and 99; otherwise SetAutopilot returns
// ErrAutopilot. Other errors are those of consensus.Raft.Propose.
func (m *Manager) SetAutopilot(ctx context.Context, actor model.Actor, settings model.Autopilot) error {
	switch {
	case settings.DeadAfterSeconds < int64(minDeadAfter/time.Second) || settings.DeadAfterSeconds > 366*24*3600:
		return fmt.Errorf("%w: the delay before a dead member is removed must be between 10 minutes and one year", ErrAutopilot)
	case settings.MinQuorum < 1 || settings.MinQuorum > 99:
		return fmt.Errorf("%w: the minimum number of voters must be between 1 and 99", ErrAutopilot)
	}
	body, err := json.Marshal(settings)
	if err != nil {
		return err
	}
	put := command.PutRecord{Record: model.RecordAutopilot, Name: autopilotRecord, BaseRev: model.AnyRev, Body: body}
	results, err := m.raft.ProposeAs(ctx, actor, command.As(put, "autopilot.set", autopilotRecord, string(body)))
	if err == nil && !results[0].OK() {
		err = consensus.RejectionError(results[0])
	}
	return err
}

// cleanUp removes at most one member that has been dead for long enough, if cleanup is enabled.
// Only the leader's memory records how long a member has been dead, so each new leader starts
// counting from zero.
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
			a.m.log.Debug("Keeping dead member", "node", s.ID, "reason", reason)
			continue
		}
		if a.removeDead(ctx, cfg, s) {
			a.m.log.Warn("Autopilot removed a dead member; to add it again, start it with an empty data directory",
				"node", s.ID, "address", s.Address, "dead_for", time.Since(since).Round(time.Second))
		}
		return // cfg is stale now
	}
}

// trackDead updates a.deadSince and returns the live members.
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

// reasonToKeep returns the reason why the dead member s cannot be removed, or "" if it can.
func (a *autopilot) reasonToKeep(ctx context.Context, cfg consensus.Configuration, s consensus.Server, settings model.Autopilot, alive []consensus.Server) string {
	voters, reachable := 0, 0
	for _, other := range cfg.Servers {
		if other.Voter && other.ID != s.ID {
			voters++
		}
	}
	for _, other := range alive {
		if other.Voter {
			reachable++
		}
		if other.ID != a.m.self && !a.term.IsCaughtUp(ctx, other) {
			return fmt.Sprintf("node %s is catching up", other.ID)
		}
	}
	switch {
	case s.Voter && voters < settings.MinQuorum:
		return fmt.Sprintf("%d voters would remain, but the minimum is %d", voters, settings.MinQuorum)
	case reachable <= voters/2:
		return "the live voters would have no quorum"
	}
	return ""
}

// removeDead removes the dead member s unless cfg is stale, and reports whether it did. After a
// failure, the autopilot retries in its next round.
func (a *autopilot) removeDead(ctx context.Context, cfg consensus.Configuration, s consensus.Server) bool {
	a.m.changeMu.Lock()
	defer a.m.changeMu.Unlock()
	if a.hasChanged(cfg) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err := a.m.remove(ctx, a.term, s.ID)
	var refusal *transport.RemoteError
	if errors.As(err, &refusal) && a.term.Context().Err() == nil {
		a.m.log.Warn("Failed to remove dead member; will retry", "node", s.ID, "err", err)
	}
	return err == nil && a.term.Context().Err() == nil
}
