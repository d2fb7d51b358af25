package dispatcher

import (
	"maps"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// A group's key contains the matchers of its route, so a route edit moves alerts to other keys,
// while the ledger and the receiver still know them under the former key. Three rules handle this.
// They depend only on the ledger, the alerts and the routes, so all nodes agree, even after a
// restart.
//
//   - A group with the same receiver and labels keeps using the former key while it has alerts
//     that were notified under it (group.currentKey). The receiver's incident continues. That
//     must not cost a new alert its page (group.needsOwnIncident).
//   - Otherwise, as when groups were split or merged, the new group inherits the moved alerts
//     (Inherit). They count as already notified, unless the receiver files incidents by key, or
//     its address has changed (rule_address.go).
//   - If no group takes over a former key, a closer settles its entry once its alerts have
//     resolved (rule_incident_closer.go).

// scanInterval is how often the ledger is scanned for former keys. A reload triggers a scan at
// once. The periodic scan finds entries and alerts that arrive later.
const scanInterval = 30 * time.Second

// Audience identifies a group by its receiver and labels. Unlike the group key, it stays the same
// when the route's matchers are edited.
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
func (audience Audience) routes(tree *route.Tree, a *alert.Alert) []*route.Route {
	return slices.DeleteFunc(tree.Match(a.Labels), func(r *route.Route) bool {
		return r.Receiver != audience.Receiver || r.GroupHash(a.Labels) != audience.Labels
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
		if len(alerts) == 0 || model.IsHiddenGroup(entry.Key.Group) {
			continue
		}
		var name model.DeliveryKey
		name.Receiver, name.Group = entry.Key.Routed()
		// Removing an escalation or a fallback moves the alerts away from its receiver, too.
		dropped := name.Receiver != entry.Key.Receiver &&
			!slices.ContainsFunc(run.stages[name.Receiver], func(s escalation.Stage) bool { return s.Receiver == entry.Key.Receiver })
		// So does the removal of an integration, or a change of its identity.
		dropped = dropped || !run.setup.hasIntegration(entry.Key.Receiver, entry.Key.Integration)
		g := live[name]
		ownsEntry := g != nil && !dropped && !g.continuesKey
		if ownsEntry && len(g.filterMembers(alerts)) == len(alerts) {
			continue
		}
		audience := AudienceOf(entry.Key)
		if !slices.Contains(formerKeys[audience], name.Group) {
			formerKeys[audience] = append(formerKeys[audience], name.Group)
		}
		records := run.dispatcher.storedRecords(alerts)
		needsCloser := slices.ContainsFunc(records, func(r *alert.Record) bool {
			return dropped || HasLeft(run.setup.Routes, r.Load().Labels, entry.Key)
		})
		if needsCloser && !run.givesUpClosing(entry, records) {
			closing[entry.Key] = records
		}
	}
	for keys := range maps.Values(formerKeys) {
		slices.Sort(keys)
	}
	run.formerKeys.Store(&formerKeys)
	run.syncClosers(closing)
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
	if all := g.run.formerKeys.Load(); all != nil && !g.isHidden() {
		keys = (*all)[g.audience()]
	}
	if g.previousKey != "" && !slices.Contains(keys, g.previousKey) {
		keys = append(slices.Clip(keys), g.previousKey)
	}
	return keys
}

// keyUnder returns the key that the delivery would have if its group had this ledger key.
func (r *recipient) keyUnder(group string) model.DeliveryKey {
	key := model.DeliveryKey{Group: group, Receiver: r.group.route.Receiver, Integration: r.key.Integration}
	if r.stage != nil {
		return key.Via(r.stage.Receiver)
	}
	return key
}

// notifiedUnder returns the alerts that any of the group's integrations knows under a ledger key.
func (g *group) notifiedUnder(key string) model.AlertSet {
	var all model.AlertSet
	for _, d := range g.deliveries {
		all = all.Union(notifiedAlerts(new(g.withoutImported(g.dispatcher.sending.Known(d.keyUnder(key))))))
	}
	return all
}

// WasNotifiedAs reports whether one of the group's alerts was notified under a former key with this
// [model.GroupID].
func (v *GroupView) WasNotifiedAs(id string) bool {
	g := v.group
	return g != nil && slices.ContainsFunc(g.formerKeys(), func(key string) bool {
		return model.GroupID(v.Receiver, key) == id && len(g.filterMembers(g.notifiedUnder(key))) > 0
	})
}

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
	formerKeys := g.formerKeys()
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
		if key != ownKey && g.canContinue(key) && !g.hasMissedEnd(key) {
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
	for _, r := range run.dispatcher.storedRecords(alerts) {
		if slices.ContainsFunc(g.audience().routes(run.setup.Routes, r.Load()), func(rt *route.Route) bool { return rt != g.route }) {
			return false
		}
	}
	for rt := range run.setup.Routes.All() {
		ownsKey := rt.Receiver == g.route.Receiver && strings.HasPrefix(key, rt.Key) && g.isIncidentOf(rt, key)
		if ownsKey && (run.findGroup(rt, g.id.labels) != nil || g.wouldReopen(key)) {
			return false
		}
	}
	return true
}

// hasMissedEnd reports whether a former key lists one of the group's alerts as firing, although another has since
// reported its end. Under the first, its next firing would count as notified.
func (g *group) hasMissedEnd(key string) bool {
	return slices.ContainsFunc(g.deliveries, func(d *delivery) bool {
		e := g.dispatcher.sending.Known(d.keyUnder(key))
		return slices.ContainsFunc(g.formerKeys(), func(other string) bool {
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

// rekey replaces the group with a new group that uses the given ledger key. The new group ticks at
// once.
func (g *group) rekey(key string) {
	run := g.run
	next := newGroupWithKey(run, g.route, g.labels, key)
	next.previousKey = g.ledgerKey
	next.rebuilt = true
	next.scheduled = true
	next.continuesKey = key != g.route.LedgerKey(g.labels)
	next.timer.Store(g.timer.Load())
	g.mu.Lock()
	run.mu.Lock()
	replaced := !g.dead && !run.closed
	if replaced {
		next.members = g.members
		next.hasTicked = g.hasTicked
		g.members = nil
		g.dead = true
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
	for _, d := range g.deliveries {
		d.wakeAsync()
	}
}

// Inherit returns e with inherited alerts added to Must. formerEntry is another entry of the same
// Audience. An alert is inherited if it is in formerEntry.Must, but is no longer routed to that
// entry's group.
func Inherit(e model.Entry, formerEntry *model.Entry, routes *route.Tree, alerts []*alert.Alert) model.Entry {
	var inherited []model.AlertHash
	for _, a := range alerts {
		h := a.Hash
		// If an alert started after the last notification, it has resolved and fired again since.
		// The receiver does not know this occurrence.
		notified := formerEntry.Must.Has(h) && model.MillisOf(alert.Time(a.StartsAt)) <= formerEntry.Stamp
		if !notified {
			continue
		}
		recorded := e.Must.Has(h) || e.Maybe.Has(h) || e.Resolved.Has(h)
		if !recorded && HasLeft(routes, a.Labels, formerEntry.Key) {
			inherited = append(inherited, h)
		}
	}
	if len(inherited) > 0 && len(e.Must) == 0 {
		e.Stamp = formerEntry.Stamp
		e.Opened = formerEntry.Opened
		e.Data = escalation.WithTimerData(e.Data, formerEntry.Data)
		e.TimerStart = max(e.TimerStart, formerEntry.TimerStart)
	}
	e.Must = e.Must.Union(model.NewAlertSet(inherited...))
	return e
}

// NeedsNewIncident reports whether the alerts that a group inherits from formerEntry must be notified under its own
// key. At an incident service they would otherwise rely on an incident that other alerts can resolve. An entry
// without an address is from a release that didn't do so, and an upgrade must page no one.
func NeedsNewIncident(formerEntry *model.Entry, closesIncidents bool) bool {
	return closesIncidents && formerEntry.Address() != ""
}

// afterEdits returns what the receiver knows, given the group's own entry. It adds the alerts that were notified
// under former keys, and puts in doubt the firing alerts that may have no incident at the current address.
func (r *recipient) afterEdits(v *view, base model.Entry) model.Entry {
	resend := r.readdressed(v, &base).Union(r.resolvedByTwin(v, &base)).Union(r.omittedBySibling(v, &base))
	if r.group.continuesKey {
		resend = resend.Union(r.revealed(v, &base))
	}
	base, moved := r.withInherited(v, base)
	if resend = resend.Union(moved); len(resend) > 0 {
		base.Must, base.Maybe = base.Must.Minus(resend), base.Maybe.Union(resend)
	}
	return base
}

// revealed returns the firing alerts that a webhook's limit has kept out of the last message under a former key, if an
// edit has since parted them from other alerts. There may be room for them now.
func (r *recipient) revealed(v *view, former *model.Entry) model.AlertSet {
	if former.Tick() >= r.run.setup.EditedAt || former.Must.SubsetOf(v.firing) {
		return nil
	}
	return notify.Unlisted(former.Data, former.Must).Intersect(v.firing)
}

// withInherited returns base plus what the receiver knows about v's alerts under former keys. The firing alerts
// in resend are inherited only for their escalation timer, and must be notified under the group's own key.
func (r *recipient) withInherited(v *view, base model.Entry) (_ model.Entry, resend model.AlertSet) {
	g := r.group
	for _, key := range g.formerKeys() {
		if key == g.ledgerKey || r.forwards() {
			continue
		}
		formerEntry := g.dispatcher.sending.Known(r.keyUnder(key))
		// Collect the alerts that are already resolved under the former key, or that the closer of
		// that key will resolve.
		ended := formerEntry.Resolved
		if r.closesIncidents() {
			ended = ended.Union(formerEntry.Must)
		}
		ended = ended.Intersect(v.resolved).Minus(base.Must).Minus(base.Maybe)
		base.Resolved = base.Resolved.Union(ended)
		var alerts []*alert.Alert
		for _, h := range formerEntry.Must.Intersect(v.firing.Union(v.resolved)) {
			alerts = append(alerts, v.find(h).alert)
		}
		own := base.Must
		base = Inherit(base, &formerEntry, g.run.setup.Routes, alerts)
		if NeedsNewIncident(&formerEntry, r.closesIncidents()) || r.isReaddressed(&formerEntry) {
			resend = resend.Union(base.Must.Minus(own).Intersect(v.firing))
		}
		resend = resend.Union(r.revealed(v, &formerEntry).Intersect(base.Must.Minus(own)))
		if r.stage != nil && r.isFirstLine(v) {
			// An alert that the former group has omitted needs a new incident. If it is acknowledged,
			// the member on call gets it only as an alert that they may know (see escalation.Gate).
			base.Maybe = base.Maybe.Union(formerEntry.Maybe.Intersect(v.firing).Minus(base.Must))
		}
	}
	return r.withEndsOfReplaced(v, base), resend
}
