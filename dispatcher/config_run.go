package dispatcher

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/inhibit"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// configRun holds the groups and inhibition state that live as long as one configuration. A reload
// starts a new run. Sends in flight finish, and everything else of the old run is dropped.
type configRun struct {
	dispatcher *Dispatcher
	opts       *Options
	setup      Setup
	// rev is the cluster's current revision of the configuration.
	rev       atomic.Uint64
	inhibitor *inhibit.Inhibitor
	blockers  *blockers
	watchers  watchers
	// stages holds the escalation stages of each receiver. rateLimiters is keyed by receiver and
	// integration.
	stages       map[string][]Stage
	rateLimiters map[model.DeliveryKey]*rateLimiter
	// allowances has an entry for each route from a team's file. It is read-only.
	allowances map[*route.Route]*allowance
	// pings holds one group per ping. populate sets it.
	pings []*group
	// formerKeys holds the ledger keys of former groups, as of the last scanLedger. closers is
	// guarded by Dispatcher.applyMu.
	formerKeys atomic.Pointer[map[Audience][]string]
	closers    map[model.DeliveryKey]*group
	// closersByGroupKey is an immutable copy of closers for the deliveries.
	closersByGroupKey atomic.Pointer[map[string][]*group]
	// first is set for the first run of the process. Its groups resume their timers from before the
	// restart, whereas a reload resets them.
	first bool
	// ctx is canceled when the run ends. Sends in flight do not depend on it.
	ctx    context.Context
	cancel context.CancelFunc
	// populated is closed when the store's alerts are grouped.
	populated chan struct{}

	mu     sync.RWMutex // guards the fields below; acquired after group.mu
	groups map[groupID]*group
	// scheduling is set at the end of populate. Until then groups only collect alerts, so that no
	// group ticks with half of its alerts.
	scheduling bool
	// closed is set when no more groups may be created.
	closed bool
}

// newConfigRun returns the run that follows old, which is nil for the first run.
func newConfigRun(d *Dispatcher, s Setup, ih *inhibit.Inhibitor, old *configRun) *configRun {
	run := &configRun{
		dispatcher: d, opts: &d.opts, setup: s, inhibitor: ih, blockers: newBlockers(), first: old == nil, stages: make(map[string][]Stage),
		populated: make(chan struct{}), groups: make(map[groupID]*group), closers: make(map[model.DeliveryKey]*group),
		watchers: watchers{byKey: make(map[model.DeliveryKey][]*delivery)}, allowances: newAllowances(&s),
	}
	for receiver := range s.Extensions.Receivers {
		run.stages[receiver] = Stages(s.Extensions.Receivers, receiver)
	}
	if old != nil {
		run.rateLimiters = old.rateLimiters
	}
	run.rateLimiters = newRateLimiters(run, run.rateLimiters)
	run.rev.Store(s.Rev)
	run.ctx, run.cancel = context.WithCancel(d.ctx)
	return run
}

// populate groups the alerts of the store and then schedules the groups. All inhibition sources are
// indexed before the first tick. timers holds the escalation timers of the previous run.
func (run *configRun) populate(store *alert.Store, timers map[model.DeliveryKey]*unacked) {
	for r := range store.All() {
		run.inhibitor.Observe(r)
	}
	for r := range store.All() {
		run.addToGroups(nil, r, alert.Time(r.Load().StartsAt))
	}
	run.scanLedger()
	run.mu.Lock()
	for _, g := range run.groups {
		g.rebuilt = true
		if len(g.stages) > 0 {
			g.unacked.Store(timers[g.baseKey()])
		}
	}
	run.scheduling = true
	run.mu.Unlock()
	run.scheduleGroups(run.listGroups())
	run.startPings()
	close(run.populated)
}

// applyChanges groups alerts that changed in the store. It indexes inhibition sources first,
// because they may inhibit alerts of the same batch.
func (run *configRun) applyChanges(changes []alert.Change) {
	for _, c := range changes {
		run.inhibitor.Observe(c.Record)
	}
	var toSchedule []*group
	now := run.opts.Now()
	for _, c := range changes {
		toSchedule = run.addToGroups(toSchedule, c.Record, firingSince(c, now))
		if c.Old != nil && c.Old.Kept(now) && !c.New.Kept(now) && !c.New.Resolved(now) {
			run.onReposted(c.Record)
		}
		if c.New.Resolved(now) {
			run.reinspect(run.blockers.blockedBy(blocker{source: c.New.Hash}))
		}
	}
	run.scheduleGroups(toSchedule)
}

// firingSince returns the time from which the alert's group wait is counted. For an alert that was
// resolved before, that is now, regardless of StartsAt: a Prometheus that could not connect for a
// few seconds first sends its queued request, and only the next request reports that the alert has
// resolved.
func firingSince(c alert.Change, now time.Time) time.Time {
	if c.Old != nil && c.Old.Resolved(now) {
		return now
	}
	return alert.Time(c.New.StartsAt)
}

// onReposted handles the first post of an alert that was restored after a restart. The alert may
// never have been notified, so its groups tick after the group wait.
func (run *configRun) onReposted(r *alert.Record) {
	labels := r.Load().Labels
	for _, rt := range run.setup.Routes.AppendMatch(nil, labels) {
		if g := run.findGroup(rt, rt.GroupHash(labels)); g != nil {
			g.tickIn(rt.GroupWait)
		}
	}
}

// addToGroups adds r to the group of each matching route. It appends to toSchedule the groups that
// are new or had only muted alerts; the caller schedules them after the whole batch is grouped.
// since is the time at which the alert started to fire.
func (run *configRun) addToGroups(toSchedule []*group, r *alert.Record, since time.Time) []*group {
	if r.Load().IsMarker() {
		return toSchedule
	}
	var buf [8]*route.Route
	var exhausted *allowance // set once r is in the overflow group of this team's top route
	for _, rt := range run.setup.Routes.AppendMatch(buf[:0], r.Load().Labels) {
		a := run.allowances[rt]
		if a != nil && a == exhausted {
			continue
		}
		to := run.overflowRoute(a, rt, r)
		if to != nil {
			if rt = to; to == a.top {
				exhausted = a
			}
		}
		if g := run.addToGroup(rt, r, to != nil, since); g != nil {
			toSchedule = append(toSchedule, g)
		}
	}
	return toSchedule
}

// addToGroup adds r to its group on route rt, or to the route's overflow group. It returns the
// group if it is new or had only muted alerts, and nil otherwise.
func (run *configRun) addToGroup(rt *route.Route, r *alert.Record, overflow bool, since time.Time) (fresh *group) {
	labels := r.Load().Labels
	id, groupLabels := groupID{rt.Idx, rt.GroupHash(labels)}, func() alert.Labels { return rt.GroupLabels(labels) }
	if overflow {
		id.labels, groupLabels = overflowLabels.Hash(), func() alert.Labels { return overflowLabels }
	}
	for {
		run.mu.RLock()
		g, scheduling := run.groups[id], run.scheduling
		run.mu.RUnlock()
		if g == nil {
			var created bool
			if g, created = run.createGroup(rt, groupLabels(), since); created {
				fresh = g
			}
		} else if !scheduling {
			run.advanceFirstTick(g, since)
		}
		if g == nil {
			return fresh
		}
		if ok, first := g.insert(r); first {
			return g
		} else if ok {
			return fresh
		}
	}
}

// createGroup adds a group, or returns the existing one if another goroutine was faster. It returns
// nil if the run is closed; the next run then has the alert.
func (run *configRun) createGroup(rt *route.Route, labels alert.Labels, since time.Time) (g *group, created bool) {
	fresh := newGroup(run, rt, labels)
	run.mu.Lock()
	defer run.mu.Unlock()
	if g := run.groups[fresh.id]; g != nil || run.closed {
		return g, false
	}
	run.groups[fresh.id] = fresh
	fresh.charge(fresh.cost())
	run.dispatcher.metrics.groups.Inc()
	fresh.tickSlot.at = time.Now().Add(run.firstTickDelay(rt, since))
	return fresh, true
}

// scheduleGroups makes each group tick after its group wait.
func (run *configRun) scheduleGroups(gs []*group) {
	for _, g := range gs {
		if !run.scheduleFirstTick(g) {
			g.tickIn(g.route.GroupWait)
		}
	}
}

// scheduleFirstTick schedules the first tick of g, or leaves that to populate if it is still
// running. It returns false if g was already scheduled.
func (run *configRun) scheduleFirstTick(g *group) bool {
	run.mu.Lock()
	defer run.mu.Unlock()
	if g.scheduled {
		return false
	}
	if run.scheduling {
		g.scheduled = true
		run.dispatcher.schedule.push(&g.tickSlot, g.tickSlot.at)
	}
	return true
}

// advanceFirstTick moves the first tick of g forward if an alert that has fired since the given
// time is due earlier. populate adds alerts in random order, so it must not matter which alert
// creates the group.
func (run *configRun) advanceFirstTick(g *group, since time.Time) {
	run.mu.Lock()
	defer run.mu.Unlock()
	if at := time.Now().Add(run.firstTickDelay(g.route, since)); !run.scheduling && at.Before(g.tickSlot.at) {
		g.tickSlot.at = at
	}
}

// firstTickDelay returns how long a new group waits for an alert that has fired since the given
// time. An alert older than the group wait does not wait at all. During populate, alerts keep the
// time that they have already waited, so a reload does not restart the wait. The caller must hold
// run.mu.
func (run *configRun) firstTickDelay(rt *route.Route, since time.Time) time.Duration {
	remaining := since.Add(rt.GroupWait).Sub(run.opts.Now())
	switch {
	case remaining < 0:
		return 0
	case run.scheduling:
		return rt.GroupWait
	default:
		return min(remaining, rt.GroupWait)
	}
}

// removeGroup removes a dead group from the run.
func (run *configRun) removeGroup(g *group) {
	run.mu.Lock()
	defer run.mu.Unlock()
	if run.groups[g.id] == g {
		delete(run.groups, g.id)
		g.charge(-g.cost())
		run.dispatcher.metrics.groups.Dec()
	}
}

// listGroups returns the groups in random order.
func (run *configRun) listGroups() []*group {
	run.mu.RLock()
	defer run.mu.RUnlock()
	gs := make([]*group, 0, len(run.groups))
	for _, g := range run.groups {
		gs = append(gs, g)
	}
	return gs
}

// close ends the run. Its deliveries stop waiting, its slots leave the schedule, and its groups
// release their alerts. It returns the escalation timers of the groups.
func (run *configRun) close() map[model.DeliveryKey]*unacked {
	run.cancel()
	run.mu.Lock()
	run.closed = true
	run.mu.Unlock()
	run.dispatcher.schedule.drop(run)
	run.dispatcher.limiter.drop(run)
	for _, g := range run.closers {
		g.close()
	}
	timers := make(map[model.DeliveryKey]*unacked)
	for _, g := range append(run.listGroups(), run.pings...) {
		if len(g.stages) > 0 {
			timers[g.baseKey()] = g.unacked.Load()
		}
		g.close()
		run.removeGroup(g)
	}
	return timers
}

// findGroup returns the group of rt with this hash of labels, or nil.
func (run *configRun) findGroup(rt *route.Route, labels model.AlertHash) *group {
	run.mu.RLock()
	defer run.mu.RUnlock()
	return run.groups[groupID{rt.Idx, labels}]
}
