package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// wouldReopen reports whether any of the group's integrations has a resolved incident under a ledger key, although
// its last message omitted one of the group's alerts. Another integration, such as an escalation, may still
// have an open incident.
func (g *group) wouldReopen(key string) bool {
	return slices.ContainsFunc(g.deliveries, func(d *delivery) bool {
		e := g.dispatcher.sending.Known(d.keyUnder(key))
		mayBeOpen := len(e.Must) > 0 || len(e.Doubt.Alerts) > 0 || e.Claim != nil
		return !mayBeOpen && len(g.filterMembers(e.Maybe)) > 0
	})
}

// currentKey returns the ledger key that the group must use now. That is normally the key derived
// from its route. It is a former key if the group's alerts were notified only under that key, and
// the group can continue it.
func (g *group) currentKey() string {
	formerKeys := g.formerKeys(g.allMembers)
	if len(formerKeys) == 0 && !g.continuesKey {
		return g.ledgerKey
	}
	ownKey := g.route.LedgerKey(g.labels)
	if len(g.filterMembers(g.notifiedUnder(ownKey))) > 0 || g.hasAbandonedIncident() {
		return ownKey
	}
	if g.continuesKey && g.canContinue(g.ledgerKey) {
		return g.ledgerKey
	}
	for _, key := range formerKeys {
		if key != ownKey && g.canContinue(key) && !g.hasMissedEnd(key, formerKeys) {
			return key
		}
	}
	return ownKey
}

// canContinue reports whether the group may take over a former key. Some of its alerts must have
// been notified under the key, and it must be the only group that could use the key (I2). A key whose
// incident is resolved returns to the route that owns it, so that this route's next alert opens a new one.
func (g *group) canContinue(key string) bool {
	run, alerts := g.run, g.notifiedUnder(key)
	if len(g.filterMembers(alerts)) == 0 || g.needsOwnIncident(key, alerts) {
		return false
	}
	for _, h := range alerts {
		r, isStored := g.opts.Store.Get(h)
		if isStored && slices.ContainsFunc(g.audience().routes(run.setup.Routes, r.Load()), func(rt *route.Route) bool { return rt != g.route }) {
			return false
		}
	}
	for _, rt := range run.setup.Routes.WithGroupKey(route.GroupKeyOf(key), g.labels) {
		ownsKey := rt.Receiver == g.route.Receiver && g.isIncidentOf(rt, key)
		if ownsKey && (run.findGroup(rt, g.id.labels) != nil || g.wouldReopen(key)) {
			return false
		}
	}
	return true
}

// hasMissedEnd reports whether a former key lists one of the group's alerts as firing, although another has since
// reported its end. Under the first, its next firing would count as notified.
func (g *group) hasMissedEnd(key string, formerKeys []string) bool {
	return slices.ContainsFunc(g.deliveries, func(d *delivery) bool {
		e := g.dispatcher.sending.Known(d.keyUnder(key))
		return slices.ContainsFunc(formerKeys, func(other string) bool {
			later := g.dispatcher.sending.Known(d.keyUnder(other))
			return e.Stamp < later.Stamp && len(g.filterMembers(e.Must.Intersect(later.Resolved))) > 0
		})
	})
}

// isIncidentOf reports whether the messages of rt would reach the incident of a former key. The key may be that of a
// twin, which has the same incident. The group's own route only continues its twin's.
func (g *group) isIncidentOf(rt *route.Route, key string) bool {
	return rt.LedgerKey(g.labels) == key || rt != g.route && rt.GroupKey(g.labels) == route.GroupKeyOf(key)
}

// hasAbandonedIncident reports whether rerouted alerts hold an incident under the group's own key. It would swallow
// the group's next page, unless the group joins it now and then resolves it, as in Alertmanager.
func (g *group) hasAbandonedIncident() bool {
	all := g.run.closersByGroupKey.Load()
	return all != nil && slices.ContainsFunc((*all)[g.route.GroupKey(g.labels)], func(c *group) bool {
		firesElsewhere := slices.ContainsFunc(c.records(), func(rec *alert.Record) bool {
			a := rec.Load()
			return !a.Resolved(g.opts.Now()) && len(g.filterMembers(model.AlertSet{a.Hash})) == 0
		})
		sharesService := func(d *delivery) bool { return d.closesIncidents() && d.mayShareService(c.closer.key) }
		return firesElsewhere && slices.ContainsFunc(g.deliveries, sharesService)
	})
}

// needsOwnIncident reports whether the incident under a former key would swallow a page, given the alerts that
// were notified under it. That is so for a new alert while those are muted. If they aren't, they have opened
// Alertmanager's new incident already.
func (g *group) needsOwnIncident(key string, notified model.AlertSet) bool {
	if !g.run.filesIncidents(g.route.Receiver) {
		return false
	}
	isOutdated := func(d *delivery) bool {
		// After a message under the group's own key, the former entry may list a firing that has ended.
		former, own := g.dispatcher.sending.Known(d.keyUnder(key)), g.dispatcher.sending.Known(d.keyUnder(g.route.LedgerKey(g.labels)))
		return former.IsOpen() && 0 < former.Stamp && former.Stamp < own.Stamp && own.Address() != ""
	}
	if slices.ContainsFunc(g.deliveries, isOutdated) {
		return true
	}
	m := g.run.newMuter(g.route, g.opts.Now())
	m.dryRun = true
	hasNew := false
	for _, rec := range g.records() {
		a := rec.Load()
		switch reason, _ := m.check(a); {
		case reason != due.NotMuted:
		case notified.Has(a.Hash):
			return false
		case !a.Resolved(m.asOf):
			hasNew = true
		}
	}
	return hasNew
}

// filesIncidents reports whether a route's receiver, or one of its stages, has an incident service.
func (run *configRun) filesIncidents(receiver string) bool {
	hasService := func(name string) bool {
		return slices.ContainsFunc(run.setup.Receivers[name], func(i sender.Integration) bool {
			return i.SendResolved() && run.setup.Extensions.ClosesIncidents(model.DeliveryKey{Receiver: name, Integration: i.Identity()})
		})
	}
	return hasService(receiver) || slices.ContainsFunc(run.stages[receiver], func(s escalation.Stage) bool { return hasService(s.Receiver) })
}

// withKey returns a successor of the group that uses the given ledger key, and has no members yet.
func (g *group) withKey(key string) *group {
	next := newGroupWithKey(g.run, g.route, g.labels, key)
	next.previousKey = g.ledgerKey
	next.rebuilt = true
	next.scheduled = true
	next.continuesKey = key != g.route.LedgerKey(g.labels)
	next.timer.Store(g.timer.Load())
	return next
}

// rekey replaces the group with a new group that uses the given ledger key. The new group ticks at
// once.
func (g *group) rekey(key string) {
	run, next := g.run, g.withKey(key)
	g.mu.Lock()
	run.mu.Lock()
	replaced := !g.dead && !run.closed
	if replaced {
		next.members = g.members
		next.hasTicked = g.hasTicked
		g.members = nil
		g.dead = true
		run.groups[g.id] = next
		run.forgetContinuing(g)
		if next.continuesKey {
			run.continuing[next.key] = append(run.continuing[next.key], next)
		}
		run.dispatcher.schedule.push(&next.tickSlot, time.Now())
	}
	run.mu.Unlock()
	g.mu.Unlock()
	if replaced {
		g.retire()
	}
}

// forgetContinuing removes g from run.continuing. The caller must hold run.mu.
func (run *configRun) forgetContinuing(g *group) {
	if rest := slices.DeleteFunc(run.continuing[g.key], func(other *group) bool { return other == g }); len(rest) > 0 {
		run.continuing[g.key] = rest
	} else {
		delete(run.continuing, g.key)
	}
}

// retire ends a group before its run ends. Its deliveries drop their pending messages.
func (g *group) retire() {
	g.retired.Store(true)
	g.close()
	for _, s := range []*slot{&g.tickSlot, &g.unmuteSlot, &g.stageSlot} {
		g.dispatcher.schedule.remove(s)
	}
	for _, d := range g.deliveries {
		d.wakeAsync()
	}
}
