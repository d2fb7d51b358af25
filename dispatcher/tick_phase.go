package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Only a group's ticks keep its messages a group interval apart, so nodes that tick at different times send more
// messages. Nodes normally tick together, because they get a group's first alert and each reload at the same time. A
// node that starts later aligns its ticks with the last one that the ledger has recorded.

// scheduleNext schedules the next tick. resumes is set at the first tick of a group that was already
// running, on other nodes or before a restart. ok is false if the group is dead.
func (g *group) scheduleNext(tick time.Time) (resumes, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.dead {
		return false, false
	}
	wait := g.route.GroupInterval
	if isReloaded := g.rebuilt && !g.run.isFirst; !g.hasTicked && !isReloaded {
		var age time.Duration
		age, resumes = g.sinceNotifiedTick()
		wait -= age % wait
	}
	g.hasTicked = true
	g.dispatcher.schedule.push(&g.tickSlot, tick.Add(wait))
	return resumes, true
}

// sinceNotifiedTick returns the time since the last tick that led to a message about one of the group's
// current alerts. ok is false if there is no such tick. The caller must hold g.mu.
func (g *group) sinceNotifiedTick() (age time.Duration, ok bool) {
	now := model.MillisOf(g.opts.Now())
	var last model.Millis
	for _, d := range g.deliveries {
		e := d.knownEntry()
		tick := e.Tick()
		if last < tick && tick <= now && g.continues(&e) { // a later time comes from a wrong clock
			last = tick
		}
	}
	if last == 0 {
		return 0, false
	}
	return now.Time().Sub(last.Time()), true
}

// continues reports whether an alert of the last message of e has been in the group ever since. The caller must hold
// g.mu.
func (g *group) continues(e *model.Entry) bool {
	return slices.ContainsFunc(e.Must, func(h model.AlertHash) bool {
		r := g.members[h]
		return r != nil && model.MillisOf(alert.Time(r.Load().StartsAt)) <= e.Tick()
	})
}

// isBetweenTicks reports whether v was taken only because this node has just created a group that was already running,
// and the receiver of e has not missed a regular tick. A message can then wait for the next regular tick.
func (v *view) isBetweenTicks(e *model.Entry) bool {
	age := v.now.Sub(e.Tick().Time())
	withinInterval := 0 <= age && age < v.group.route.GroupInterval
	return v.resumes && e.IsOpen() && withinInterval
}

// tickIn moves the next tick to the given duration from now, if that is earlier.
func (g *group) tickIn(wait time.Duration) {
	g.dispatcher.schedule.advance(&g.tickSlot, time.Now().Add(wait))
}
