package dispatcher

import (
	"maps"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// A group's key contains the matchers of its route, so a route edit moves alerts to other keys,
// while the ledger and the receiver still know them under the former key. Three rules handle this.
// They depend only on the ledger, the alerts and the routes, so all nodes agree, even after a
// restart.
//
//   - A group with the same receiver and labels continues under the former key until no alert is
//     open under it (group.currentKey). The receiver notices nothing.
//   - If it cannot, because groups were split or merged, the alerts that it inherits count as
//     notified (Inherit).
//   - A former key that no group continues is closed when its alerts have resolved (incident_closer.go).

// scanInterval is how often the ledger is scanned for former keys. A reload scans at once; the
// periodic scan finds entries and alerts that arrive later.
const scanInterval = 30 * time.Second

// Audience identifies a group independently of its route's matchers, so it is stable when they are
// edited.
type Audience struct {
	// Receiver is the route's receiver, and Labels is the hash of the group's labels.
	Receiver string
	Labels   model.AlertHash
}

// AudienceOf returns the audience of a ledger key.
func AudienceOf(key model.DeliveryKey) Audience {
	receiver, group := key.Routed()
	return Audience{receiver, alert.NewLabels(route.ParseKeyLabels(group)).Hash()}
}

// routes returns the routes on which an alert reaches the audience.
func (to Audience) routes(tree *route.Tree, a *alert.Alert) []*route.Route {
	return slices.DeleteFunc(tree.Match(a.Labels), func(r *route.Route) bool {
		return r.Receiver != to.Receiver || r.GroupHash(a.Labels) != to.Labels
	})
}

// HasLeft reports whether an alert with these labels is no longer routed to the group of key.
func HasLeft(tree *route.Tree, labels alert.Labels, key model.DeliveryKey) bool {
	receiver, group := key.Routed()
	return !slices.ContainsFunc(tree.Match(labels), func(r *route.Route) bool {
		return r.Receiver == receiver && r.LedgerKey(r.GroupLabels(labels)) == group
	})
}

// notifiedAlerts returns the alerts that the receiver may know as firing, including those of a live
// claim.
func notifiedAlerts(e *model.Entry) model.AlertSet {
	all := e.Must.Union(e.Maybe)
	if e.Claim != nil {
		all = all.Union(e.Claim.Firing)
	}
	return all
}

// scanLedger finds the open entries whose alerts have, or may have, left their group, and updates
// formerKeys and closers. The caller must hold Dispatcher.applyMu.
func (run *configRun) scanLedger() {
	live := make(map[model.DeliveryKey]*group)
	for _, g := range run.listGroups() {
		live[g.baseKey()] = g
	}
	formerKeys := make(map[Audience][]string)
	closing := make(map[model.DeliveryKey][]*alert.Record)
	for entry := range run.opts.Entries() {
		alerts := notifiedAlerts(entry)
		if len(alerts) == 0 || entry.Key.Group == model.PingGroup {
			continue
		}
		var name model.DeliveryKey
		name.Receiver, name.Group = entry.Key.Routed()
		// Removing an escalation or a fallback moves the alerts away from its receiver, too.
		dropped := name.Receiver != entry.Key.Receiver &&
			!slices.ContainsFunc(run.stages[name.Receiver], func(s Stage) bool { return s.Receiver == entry.Key.Receiver })
		// So does a change of identity, which happens when a twin of the integration is added or
		// removed.
		dropped = dropped || run.setup.Extensions.ResolvesMuted(entry.Key) && !run.setup.hasIntegration(entry.Key.Receiver, entry.Key.Integration) &&
			findTwins(entry.Key.Integration, run.setup.Receivers[entry.Key.Receiver]) != nil
		if g := live[name]; g != nil && !dropped && !g.continuesKey && len(g.filterMembers(alerts)) == len(alerts) {
			continue
		}
		to := AudienceOf(entry.Key)
		if !slices.Contains(formerKeys[to], name.Group) {
			formerKeys[to] = append(formerKeys[to], name.Group)
		}
		records := run.dispatcher.storedRecords(alerts)
		if slices.ContainsFunc(records, func(r *alert.Record) bool {
			return dropped || HasLeft(run.setup.Routes, r.Load().Labels, entry.Key) || run.isDisplaced(r.Load(), entry.Key, live[name])
		}) {
			closing[entry.Key] = records
		}
	}
	for keys := range maps.Values(formerKeys) {
		slices.Sort(keys)
	}
	run.formerKeys.Store(&formerKeys)
	run.syncClosers(closing)
}

// isDisplaced reports whether an alert of an incident went to an overflow group instead of
// usualGroup, the group of key. usualGroup may be nil. The caller must hold Dispatcher.applyMu.
func (run *configRun) isDisplaced(a *alert.Alert, key model.DeliveryKey, usualGroup *group) bool {
	has := func(g *group) bool { return g != nil && len(g.filterMembers(model.AlertSet{a.Hash})) > 0 }
	if has(usualGroup) || !run.setup.Extensions.ResolvesMuted(key) {
		return false
	}
	// The overflow group may drop the resolved alert before the closer has succeeded.
	return run.closers[key] != nil || slices.ContainsFunc(run.setup.Routes.Match(a.Labels), func(rt *route.Route) bool {
		team := run.allowances[rt]
		return team != nil && (has(run.findGroup(rt, overflowLabels.Hash())) || has(run.findGroup(team.top, overflowLabels.Hash())))
	})
}

// scanLedger makes the current run scan the ledger, unless the run is being replaced.
func (d *Dispatcher) scanLedger() {
	if d.applyMu.TryLock() {
		defer d.applyMu.Unlock()
		d.current.Load().scanLedger()
	}
}

func (g *group) audience() Audience { return Audience{g.route.Receiver, g.id.labels} }

// formerKeys returns the ledger keys under which the group's alerts may have been notified. The
// caller must not modify the slice.
func (g *group) formerKeys() []string {
	var keys []string
	if all := g.run.formerKeys.Load(); all != nil && g.ping == nil && g.closer == nil {
		keys = (*all)[g.audience()]
	}
	if g.previousKey != "" && !slices.Contains(keys, g.previousKey) {
		keys = append(slices.Clip(keys), g.previousKey)
	}
	return keys
}

// keyUnder returns the key that the delivery would have if its group had this ledger key.
func (d *delivery) keyUnder(group string) model.DeliveryKey {
	key := model.DeliveryKey{Group: group, Receiver: d.group.route.Receiver, Integration: d.key.Integration}
	if d.stage != nil {
		return key.Via(d.stage.Receiver)
	}
	return key
}

// notifiedUnder returns the alerts that any of the group's integrations knows under a ledger key.
func (g *group) notifiedUnder(key string) model.AlertSet {
	var all model.AlertSet
	for _, d := range g.deliveries {
		all = all.Union(notifiedAlerts(new(g.withoutImported(g.dispatcher.knownEntry(d.keyUnder(key))))))
	}
	return all
}

// currentKey returns the ledger key that the group must use now. That is its own key, unless its
// alerts were notified only under a former key that it can continue.
func (g *group) currentKey() string {
	formerKeys := g.formerKeys()
	if len(formerKeys) == 0 && !g.continuesKey {
		return g.ledgerKey
	}
	ownKey := g.route.LedgerKey(g.labels)
	if len(g.filterMembers(g.notifiedUnder(ownKey))) > 0 {
		return ownKey
	}
	if g.continuesKey && g.canContinue(g.ledgerKey) {
		return g.ledgerKey
	}
	for _, key := range formerKeys {
		if key != ownKey && g.canContinue(key) {
			return key
		}
	}
	return ownKey
}

// canContinue reports whether the group has alerts that were notified under key, and no other
// group could use that key (I2).
func (g *group) canContinue(key string) bool {
	run, alerts := g.run, g.notifiedUnder(key)
	if len(g.filterMembers(alerts)) == 0 {
		return false
	}
	for _, r := range run.dispatcher.storedRecords(alerts) {
		if slices.ContainsFunc(g.audience().routes(run.setup.Routes, r.Load()), func(rt *route.Route) bool { return rt != g.route }) {
			return false
		}
	}
	for rt := range run.setup.Routes.All() {
		if rt.Receiver == g.route.Receiver && strings.HasPrefix(key, rt.Key) && rt.LedgerKey(g.labels) == key && run.findGroup(rt, g.id.labels) != nil {
			return false
		}
	}
	return true
}

// rekey replaces the group with one that has another ledger key and ticks at once.
func (g *group) rekey(key string) {
	run := g.run
	next := newGroupWithKey(run, g.route, g.labels, key)
	next.previousKey, next.rebuilt, next.scheduled = g.ledgerKey, true, true
	next.continuesKey = key != g.route.LedgerKey(g.labels)
	next.unacked.Store(g.unacked.Load())
	g.mu.Lock()
	run.mu.Lock()
	replaced := !g.dead && !run.closed
	if replaced {
		next.members, next.hasTicked, g.members, g.dead = g.members, g.hasTicked, nil, true
		run.groups[g.id] = next
		run.dispatcher.schedule.push(&next.tickSlot, time.Now())
	}
	run.mu.Unlock()
	g.mu.Unlock()
	if replaced {
		g.retire()
	}
}

// retire ends a group before its run ends. Its deliveries drop their pending messages.
func (g *group) retire() {
	g.retired.Store(true)
	g.close()
	for _, s := range []*slot{&g.tickSlot, &g.unblockSlot, &g.stageSlot} {
		g.dispatcher.schedule.remove(s)
	}
	g.run.blockers.set(g, nil, nil)
	for _, d := range g.deliveries {
		d.wakeAsync()
	}
}

// Inherit returns e with inherited alerts added to Must. An alert is inherited if it has left the
// group of former, another entry of the same Audience, and the receiver certainly knows it from
// there.
func Inherit(e model.Entry, former *model.Entry, routes *route.Tree, alerts []*alert.Alert) model.Entry {
	var inherited []model.AlertHash
	for _, a := range alerts {
		h := a.Hash
		// An alert that started after the last notification has resolved and fired again.
		if former.Must.Has(h) && !e.Must.Has(h) && !e.Maybe.Has(h) && !e.Resolved.Has(h) &&
			millis(alert.Time(a.StartsAt)) <= former.Stamp && HasLeft(routes, a.Labels, former.Key) {
			inherited = append(inherited, h)
		}
	}
	if len(inherited) > 0 && len(e.Must) == 0 {
		e.Stamp, e.Opened = former.Stamp, former.Opened
	}
	e.Must = e.Must.Union(model.NewAlertSet(inherited...))
	return e
}

// withInherited returns base plus what the receiver knows about v's alerts under former keys.
func (d *delivery) withInherited(v *view, base model.Entry) model.Entry {
	g := d.group
	for _, key := range g.formerKeys() {
		if key == g.ledgerKey || d.forwards() {
			continue
		}
		former := g.dispatcher.knownEntry(d.keyUnder(key))
		// ended holds the alerts that are resolved under the former key, or that its closer will
		// resolve.
		ended := former.Resolved
		if d.resolvesMuted() {
			ended = ended.Union(former.Must)
		}
		ended = ended.Intersect(v.resolved).Minus(base.Must).Minus(base.Maybe)
		base.Resolved = base.Resolved.Union(ended)
		var alerts []*alert.Alert
		for _, h := range former.Must.Intersect(v.firing.Union(v.resolved)) {
			alerts = append(alerts, v.find(h).alert)
		}
		base = Inherit(base, &former, g.run.setup.Routes, alerts)
	}
	return base
}
