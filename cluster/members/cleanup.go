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
		err = consensus.RejectionError(rs[0])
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
		if o.ID != a.m.self && !a.term.IsCaughtUp(ctx, o) {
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
	var refusal *transport.RemoteError
	if errors.As(err, &refusal) && a.term.Context().Err() == nil {
		a.m.log.Warn("removing a dead member failed; it will be tried again", "node", s.ID, "err", err)
	}
	return err == nil && a.term.Context().Err() == nil
}
