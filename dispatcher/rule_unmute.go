package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/sender/turn"
	"tocsin/fsm/model"
)

// A route is muted until 09:00, and its group_interval is an hour. DiskFull fires at 07:50, so its group ticks at 08:50
// and 09:50.
//
// Without this rule, the notification would wait until 09:50, when the route might be muted again.
//
// So the group ticks one group_wait after 09:00, if it has an alert that a receiver was never notified of. A silenced
// or inhibited alert does wait for the regular tick. It usually resolves soon after the maintenance or the inhibiting
// alert, so an early tick would notify about something that is already recovering.

// inspect takes a view of the group, and records which alerts are muted. If time intervals mute the group, it schedules
// onUnmute for their end.
func (g *group) inspect(tick time.Time) *view {
	g.inspectMu.Lock()
	defer g.inspectMu.Unlock()
	m := g.run.newMuter(g.route, g.opts.Now())
	v := g.newView(g.records(), tick, m)
	g.recordMuting(v, m)
	intervalMuted := v.mutedByIntervals()
	// Search before taking g.mu, which a change of configuration and new alerts wait for.
	var intervalsEnd time.Time
	if len(intervalMuted) > 0 {
		intervalsEnd = v.intervalsEnd()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	v.newlyUnmuted = v.firing.Intersect(g.intervalMuted)
	g.muted, g.intervalMuted = v.muted, intervalMuted
	g.idle = v.isIdle()
	if g.dead {
		return v
	}
	if len(intervalMuted) > 0 && intervalsEnd.Before(v.now.Add(g.route.GroupInterval)) {
		wait := intervalsEnd.Sub(g.opts.Now())
		if wait <= 0 {
			// The muting has just ended, or a clock was set back. Avoid a busy loop.
			wait = turn.CheckInterval
		}
		g.dispatcher.schedule.push(&g.unmuteSlot, time.Now().Add(wait))
	} else {
		g.dispatcher.schedule.remove(&g.unmuteSlot)
	}
	return v
}

// onUnmute is called when the muting by time intervals has, or may have, ended. If an alert is now
// unmuted and some receiver was never notified of it, the group ticks after the group wait.
func (g *group) onUnmute() {
	if g.run.ctx.Err() != nil {
		return
	}
	v := g.inspect(time.Now())
	if len(v.newlyUnmuted) == 0 {
		return
	}
	if slices.ContainsFunc(g.deliveries, func(d *delivery) bool { return d.neverNotified(v) }) {
		g.tickIn(g.route.GroupWait)
	}
}

// mutedByIntervals returns the firing alerts that a time interval mutes.
func (v *view) mutedByIntervals() (alerts model.AlertSet) {
	for i := range v.alerts {
		s := &v.alerts[i]
		byInterval := s.muted == due.InMuteInterval || s.muted == due.OutsideActiveInterval
		if byInterval && !s.resolved {
			alerts = append(alerts, s.alert.Hash)
		}
	}
	return alerts
}

// intervalsEnd returns when the route's time intervals stop muting the group. It looks at most an
// hour ahead, so that the cost of a tick does not depend on the group interval. If the group is
// muted throughout, it returns the end of that time, when the next inspection searches on.
func (v *view) intervalsEnd() time.Time {
	horizon := min(v.group.route.GroupInterval, time.Hour)
	if at, ok := v.group.run.nextUnmuted(v.group.route, v.now, horizon); ok {
		return at
	}
	return v.now.Add(horizon)
}

// neverNotified reports whether v has a newly unmuted alert that the receiver was never notified
// of. That excludes an alert that was notified earlier, and merely left out of later messages while
// it was muted. Such an alert can wait for the next tick.
func (r *recipient) neverNotified(v *view) bool {
	base := r.knownBeforeRenotifying(v)
	reach := r.dispatcher.liveness.reach(r.dispatcher.sending.Mode(), v.tick)
	firing := r.situationToDecide(v, &base, reach).Firing
	unknown := firing.Intersect(v.newlyUnmuted).Minus(base.Must)
	last := time.UnixMilli(int64(base.Stamp))
	return slices.ContainsFunc(v.alerts, func(s viewedAlert) bool {
		h := s.alert.Hash
		return unknown.Has(h) && (!base.Maybe.Has(h) || alert.Time(s.alert.StartsAt).After(last))
	})
}
