package dispatcher

import (
	"slices"
	"time"
)

// A route is edited while its alert has an open incident, and package regroup decides that the new group continues
// the former key (rule_route_edit.go). Every group starts with its route's own key, so it must switch before it
// sends, or it would page again. It switches back once that incident is resolved.
//
// If a group changed its key in place, a send in flight could be recorded under the wrong key. So each tick asks for
// the key, and if that has changed, a new group takes over the alerts.

// currentKey returns the ledger key that the group must use now.
func (g *group) currentKey() string {
	isOther := func(key string) bool { return key != g.ledgerKey }
	if !g.continuesKey && !slices.ContainsFunc(g.formerKeys(g.allMembers), isOther) {
		return g.ledgerKey
	}
	now, integrations := g.regroupingNow()
	return now.ChooseKey(integrations)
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
