package dispatcher

import (
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/inhibit"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// inspect takes a view of the group, and records the blockers of its firing alerts. When the first
// blocker ends, the group is inspected again.
func (g *group) inspect(tick time.Time) *view {
	g.inspectMu.Lock()
	defer g.inspectMu.Unlock()
	m := g.run.newMuter(g.route, g.opts.Now())
	v := g.newView(g.records(), tick, m)
	g.recordMuting(v, m)
	all := v.blockers()
	g.mu.Lock()
	defer g.mu.Unlock()
	v.unmuted, g.muted = v.firing.Intersect(g.muted), v.muted
	g.idle = len(v.firing)+len(v.resolved) == 0
	if g.dead {
		return v
	}
	// The order matters: blockers reports changes from now on, and unblockedAt finds those since
	// the view was taken.
	g.run.blockers.set(g, all, g.opts.Silences.EndsAt)
	if first, ok := v.unblockedAt(all); ok {
		wait := first.Sub(g.opts.Now())
		if wait <= 0 {
			// The blocker has just ended, or a clock was set back. Avoid a busy loop.
			wait = checkInterval
		}
		g.dispatcher.schedule.push(&g.unblockSlot, time.Now().Add(wait))
	} else {
		g.dispatcher.schedule.remove(&g.unblockSlot)
	}
	return v
}

// onUnblock is called when a blocker of the group has, or may have, ended. If a receiver was never
// notified of an alert that is no longer muted, the group ticks after the group wait. That is often
// long enough for a person to replace a silence, or for services to recover after their host.
func (g *group) onUnblock() {
	if g.run.ctx.Err() != nil {
		return
	}
	v := g.inspect(time.Now())
	if len(v.unmuted) == 0 {
		return
	}
	if slices.ContainsFunc(g.deliveries, func(d *delivery) bool { return d.neverNotified(v) }) {
		g.tickIn(g.route.GroupWait)
	}
}

// markMuted records alerts that were muted after the tick, and schedules an inspection to find
// their blockers.
func (g *group) markMuted(alerts model.AlertSet) {
	g.mu.Lock()
	g.muted = g.muted.Union(alerts)
	g.mu.Unlock()
	g.dispatcher.schedule.push(&g.unblockSlot, time.Now())
}

// tickIn moves the next tick forward to wait from now, but not before the ledger would grant the
// group a claim.
func (g *group) tickIn(wait time.Duration) {
	if next, now := g.nextGrant(); !now {
		wait = max(wait, next)
	}
	g.dispatcher.schedule.advance(&g.tickSlot, time.Now().Add(wait))
}

// blockers returns the blockers of the firing alerts.
func (v *view) blockers() map[blocker]struct{} {
	if len(v.muted) == 0 {
		return nil
	}
	all := make(map[blocker]struct{})
	for i := range v.alerts {
		if s := &v.alerts[i]; s.muted != notMuted && !s.resolved {
			all[s.by] = struct{}{}
		}
	}
	return all
}

// unblockedAt returns the wall-clock time at which the first of the blockers ends. ok is false if
// that is unknown or after the next tick.
func (v *view) unblockedAt(all map[blocker]struct{}) (first time.Time, ok bool) {
	tick := v.now.Add(v.group.route.GroupInterval)
	for b := range all {
		if at, known := v.blockerEnd(b); known && at.Before(tick) && (!ok || at.Before(first)) {
			first, ok = at, true
		}
	}
	return first, ok
}

// blockerEnd returns when b ends by itself, if that is known.
func (v *view) blockerEnd(b blocker) (at time.Time, known bool) {
	run := v.group.run
	switch {
	case b.silence != "":
		return run.opts.Silences.EndsAt(b.silence), true
	case b.source == 0:
		return run.nextUnmuted(v.group.route, v.now, v.group.route.GroupInterval)
	case v.asOf.Before(v.now):
		return time.Time{}, false // alerts do not time out on an isolated node
	}
	r, ok := run.opts.Store.Get(b.source)
	if !ok {
		return time.Time{}, false
	}
	return r.Load().ExpiresAt()
}

// nextUnmuted returns the first time at or after at when the time intervals of rt do not mute it.
// It returns false if there is none within the given duration. Time intervals change only at full
// minutes.
func (run *configRun) nextUnmuted(rt *route.Route, at time.Time, within time.Duration) (time.Time, bool) {
	if len(rt.ActiveTimeIntervals)+len(rt.MuteTimeIntervals) == 0 {
		return at, true
	}
	for end := at.Add(within); at.Before(end); at = at.Truncate(time.Minute).Add(time.Minute) {
		if why, _ := run.mutingIntervals(rt, at); why == notMuted {
			return at, true
		}
	}
	return time.Time{}, false
}

// reinspect schedules an inspection of groups whose blockers have changed.
func (run *configRun) reinspect(gs []*group) {
	now := time.Now()
	for _, g := range gs {
		run.dispatcher.schedule.push(&g.unblockSlot, now)
	}
}

// SilencesChanged must be called after a silence was added, changed or removed. It does not block.
func (d *Dispatcher) SilencesChanged() { d.schedule.push(&d.silenceSlot, time.Now()) }

// onSilencesChanged schedules an inspection of the groups whose silences have changed.
func (d *Dispatcher) onSilencesChanged() {
	// The order matters: a run that starts after Changed has never seen the old silences.
	ids, all := d.opts.Silences.Changed()
	if run := d.current.Load(); run != nil {
		run.reinspect(run.blockers.changed(ids, all, d.opts.Silences.EndsAt))
	}
}

// mutedAlert records why a firing alert was muted at the last inspection of its group.
type mutedAlert struct {
	hash   model.AlertHash
	reason muteReason
	by     blocker
}

// recordMuting adds a history entry for each alert that was muted or unmuted, or whose blocker
// changed, since the last inspection. m is the muter of v. The caller must hold g.inspectMu.
func (g *group) recordMuting(v *view, m *muter) {
	if len(g.wasMuted) == 0 && len(v.muted) == 0 {
		return
	}
	before := g.wasMuted
	for i := range v.alerts {
		s := &v.alerts[i]
		for len(before) > 0 && before[0].hash < s.alert.Hash {
			before = before[1:]
		}
		var was mutedAlert
		if len(before) > 0 && before[0].hash == s.alert.Hash {
			was = before[0]
		}
		if !s.resolved && (s.muted != was.reason || s.by != was.by) {
			g.opts.History.Add(g.muteChange(s, m))
		}
	}
	g.wasMuted = g.wasMuted[:0]
	for i := range v.alerts {
		if s := &v.alerts[i]; s.muted != notMuted && !s.resolved {
			g.wasMuted = append(g.wasMuted, mutedAlert{s.alert.Hash, s.muted, s.by})
		}
	}
}

// muteChange returns the history entry for the current mute state of an alert.
func (g *group) muteChange(s *viewedAlert, m *muter) event.Change {
	c := event.Change{
		Kind: event.Unmuted, At: m.now, StartsAt: alert.Time(s.alert.StartsAt), Hash: s.alert.Hash, Labels: s.alert.Labels,
		Receiver: g.route.Receiver, Group: g.ledgerKey,
	}
	switch s.muted {
	case mutedSilenced:
		c.Kind, c.By = event.Silenced, s.by.silence
	case mutedInactive, mutedInterval:
		c.Kind, c.By = event.Muted, strings.Join(m.intervals, ", ")
	case mutedInhibited:
		c.Kind = event.Inhibited
		if by, rule, ok := g.run.inhibitor.Find(s.alert, m.asOf); ok {
			c.Source, c.By = by.Labels, inhibit.Explain(rule, g.run.setup.InhibitRules[rule].Equal, s.alert.Labels, by.Labels)
		}
	}
	return c
}

// recordResolved adds a history entry for each change that resolved an alert.
func (d *Dispatcher) recordResolved(all []alert.Change) {
	for _, c := range all {
		if c.Kind == alert.Resolved {
			d.opts.History.AddEnd(event.Resolved, d.opts.Now(), c.New)
		}
	}
}

// recordTimeout adds a history entry if an alert that the group drops has timed out.
func (g *group) recordTimeout(a *alert.Alert, now time.Time) {
	if at, ok := a.ExpiresAt(); ok && a.TimedOut(now) {
		g.opts.History.AddEnd(event.TimedOut, at, a)
	}
}
