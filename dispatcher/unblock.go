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

// inspect makes a view of the group, and notes what mutes its firing alerts: when the
// first of these blockers ends, the group is inspected again.
func (g *group) inspect(tick time.Time) *view {
	g.inspecting.Lock()
	defer g.inspecting.Unlock()
	m := g.epoch.muter(g.route, g.epoch.core.opts.Now())
	v := g.newView(g.records(), tick, m)
	g.rememberMuting(v, m)
	all := v.blockers()
	g.mu.Lock()
	defer g.mu.Unlock()
	v.unmuted, g.muted = v.firing.Intersect(g.muted), v.muted
	g.idle = len(v.firing)+len(v.resolved) == 0
	if g.dead {
		return v
	}
	core := g.epoch.core
	// In this order: blockers reports what changes from now on, and what has changed since
	// the view was made is found below.
	g.epoch.blockers.set(g, all, core.opts.Silences.EndsAt)
	if first, ok := v.unblockedAt(all); ok {
		wait := first.Sub(core.opts.Now())
		if wait <= 0 {
			// The blocker has just ended; or a clock was set back, and without a pause this
			// would repeat in a busy loop.
			wait = checkInterval
		}
		core.schedule.push(&g.unblock, time.Now().Add(wait))
	} else {
		core.schedule.remove(&g.unblock)
	}
	return v
}

// unblocked is called when a blocker of the group has ended, or may have. If a receiver
// was never notified of an alert that is not muted any more, the next tick comes after the
// group wait. Often that is time enough for whoever replaces a silence, and for what depends
// on a host to recover after the host.
func (g *group) unblocked() {
	if g.epoch.ctx.Err() != nil {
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

// mutedSince notes alerts that were muted after the tick, and has the group inspected, to
// find their blockers.
func (g *group) mutedSince(alerts model.AlertSet) {
	g.mu.Lock()
	g.muted = g.muted.Union(alerts)
	g.mu.Unlock()
	g.epoch.core.schedule.push(&g.unblock, time.Now())
}

// tickIn moves the next tick to after wait, if it is later than that, but not to before
// the ledger grants the group a claim.
func (g *group) tickIn(wait time.Duration) {
	if next, now := g.earliest(); !now {
		wait = max(wait, next)
	}
	g.epoch.core.schedule.advance(&g.slot, time.Now().Add(wait))
}

// blockers returns what mutes the firing alerts.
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

// unblockedAt returns when the first of the blockers ends, by the wall clock; false if
// that is after the next tick, or not known.
func (v *view) unblockedAt(all map[blocker]struct{}) (first time.Time, ok bool) {
	tick := v.now.Add(v.group.route.GroupInterval)
	for b := range all {
		if at, known := v.endOf(b); known && at.Before(tick) && (!ok || at.Before(first)) {
			first, ok = at, true
		}
	}
	return first, ok
}

// endOf returns when a blocker ends by time, if that is known.
func (v *view) endOf(b blocker) (at time.Time, known bool) {
	e := v.group.epoch
	switch {
	case b.silence != "":
		return e.core.opts.Silences.EndsAt(b.silence), true
	case b.source == 0:
		return e.openFrom(v.group.route, v.now, v.group.route.GroupInterval)
	case v.asOf.Before(v.now):
		return time.Time{}, false // alerts do not time out on an isolated node
	}
	r, ok := e.core.opts.Store.Get(b.source)
	if !ok {
		return time.Time{}, false
	}
	return r.Load().ExpiresAt()
}

// openFrom returns the first moment from at on at which the time intervals of a route do
// not mute it; false if there is none within the time. They change at full minutes.
func (e *epoch) openFrom(rt *route.Route, at time.Time, within time.Duration) (time.Time, bool) {
	if len(rt.ActiveTimeIntervals)+len(rt.MuteTimeIntervals) == 0 {
		return at, true
	}
	for end := at.Add(within); at.Before(end); at = at.Truncate(time.Minute).Add(time.Minute) {
		if why, _ := e.hours(rt, at); why == notMuted {
			return at, true
		}
	}
	return time.Time{}, false
}

// unblock has groups inspected because a blocker of theirs has changed.
func (e *epoch) unblock(gs []*group) {
	now := time.Now()
	for _, g := range gs {
		e.core.schedule.push(&g.unblock, now)
	}
}

// SilencesChanged has to be called after a silence was added, changed or removed. It does
// not wait.
func (d *Dispatcher) SilencesChanged() { d.schedule.push(&d.silences, time.Now()) }

// freeSilenced inspects the groups whose silences have changed.
func (d *Dispatcher) freeSilenced() {
	// In this order: an epoch that begins later has never seen the old silences.
	ids, all := d.opts.Silences.Changed()
	if e := d.current.Load(); e != nil {
		e.unblock(e.blockers.changed(ids, all, d.opts.Silences.EndsAt))
	}
}

// mutedAlert is a firing alert of a group with what muted it when the group was last
// inspected.
type mutedAlert struct {
	hash model.AlertHash
	why  muting
	by   blocker
}

// rememberMuting notes which alerts are muted, or muted by something else, since the group
// was last inspected, and which are not any more. m is what v was judged by. The caller
// holds inspecting.
func (g *group) rememberMuting(v *view, m *muter) {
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
		if !s.resolved && (s.muted != was.why || s.by != was.by) {
			g.epoch.core.opts.Changes.Add(g.changeOf(s, m))
		}
	}
	g.wasMuted = g.wasMuted[:0]
	for i := range v.alerts {
		if s := &v.alerts[i]; s.muted != notMuted && !s.resolved {
			g.wasMuted = append(g.wasMuted, mutedAlert{s.alert.Hash, s.muted, s.by})
		}
	}
}

// changeOf describes what mutes an alert now, or that nothing does.
func (g *group) changeOf(s *viewedAlert, m *muter) event.Change {
	c := event.Change{
		Kind: event.Unmuted, At: m.now, StartsAt: alert.Time(s.alert.StartsAt), Hash: s.alert.Hash, Labels: s.alert.Labels,
		Receiver: g.route.Receiver, Group: g.ledgerKey,
	}
	switch s.muted {
	case mutedSilenced:
		c.Kind, c.By = event.Silenced, s.by.silence
	case mutedInactive, mutedInterval:
		c.Kind, c.By = event.Muted, strings.Join(m.by, ", ")
	case mutedInhibited:
		c.Kind = event.Inhibited
		if by, rule, ok := g.epoch.inhibitor.Find(s.alert, m.asOf); ok {
			c.Source, c.By = by.Labels, inhibit.Explain(rule, g.epoch.setup.InhibitRules[rule].Equal, s.alert.Labels, by.Labels)
		}
	}
	return c
}

// rememberResolved notes which of the changed alerts have resolved.
func (d *Dispatcher) rememberResolved(all []alert.Change) {
	for _, c := range all {
		if c.Kind == alert.Resolved {
			d.opts.Changes.AddEnd(event.Resolved, d.opts.Now(), c.New)
		}
	}
}

// rememberTimeout notes that an alert which the group drops timed out, if it did.
func (g *group) rememberTimeout(a *alert.Alert, now time.Time) {
	if at, ok := a.ExpiresAt(); ok && a.TimedOut(now) {
		g.epoch.core.opts.Changes.AddEnd(event.TimedOut, at, a)
	}
}
