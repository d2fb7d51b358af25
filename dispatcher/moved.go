package dispatcher

import (
	"maps"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/fsm/ledger"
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
//   - A former key that no group continues is closed when its alerts have resolved (closer.go).

// scanInterval is how often the ledger is scanned for former keys. A reload scans at once; the
// periodic scan finds entries and alerts that arrive later.
const scanEvery = 30 * time.Second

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
func notified(e *model.Entry) model.AlertSet {
	all := e.Must.Union(e.Maybe)
	if e.Claim != nil {
		all = all.Union(e.Claim.Firing)
	}
	return all
}

// knownEntry returns what the receiver knows according to the ledger, the overlays and the outbox.
func (d *Dispatcher) known(key model.DeliveryKey) model.Entry {
	e := model.Entry{Key: key}
	if l, ok := d.opts.Ledger.Entry(key); ok {
		e = *l
	}
	return ledger.WithOverlays(d.sends.withArrived(e), d.opts.Overlay.Overlays(key))
}

// storedRecords returns the records of the alerts that are in the store.
func (d *Dispatcher) stored(alerts model.AlertSet) []*alert.Record {
	var records []*alert.Record
	for _, h := range alerts {
		if r, ok := d.opts.Store.Get(h); ok {
			records = append(records, r)
		}
	}
	return records
}

// scanLedger finds the open entries whose alerts have, or may have, left their group, and updates
// formerKeys and closers. The caller must hold Dispatcher.applyMu.
func (e *epoch) scan() {
	live := make(map[model.DeliveryKey]*group)
	for _, g := range e.list() {
		live[g.name()] = g
	}
	formers := make(map[Audience][]string)
	closing := make(map[model.DeliveryKey][]*alert.Record)
	for entry := range e.core.opts.Entries() {
		alerts := notified(entry)
		if len(alerts) == 0 || entry.Key.Group == model.PingGroup {
			continue
		}
		var name model.DeliveryKey
		name.Receiver, name.Group = entry.Key.Routed()
		// Removing an escalation or a fallback moves the alerts away from its receiver, too.
		dropped := name.Receiver != entry.Key.Receiver &&
			!slices.ContainsFunc(e.stages[name.Receiver], func(s Stage) bool { return s.Receiver == entry.Key.Receiver })
		// So does a change of identity, which happens when a twin of the integration is added or
		// removed.
		dropped = dropped || e.setup.Extensions.ResolvesMuted(entry.Key) && !e.setup.has(entry.Key.Receiver, entry.Key.Integration) &&
			twinsOf(entry.Key.Integration, e.setup.Receivers[entry.Key.Receiver]) != nil
		if g := live[name]; g != nil && !dropped && !g.continues && len(g.among(alerts)) == len(alerts) {
			continue
		}
		to := AudienceOf(entry.Key)
		if !slices.Contains(formers[to], name.Group) {
			formers[to] = append(formers[to], name.Group)
		}
		records := e.core.stored(alerts)
		if slices.ContainsFunc(records, func(r *alert.Record) bool {
			return dropped || HasLeft(e.setup.Routes, r.Load().Labels, entry.Key) || e.displaced(r.Load(), entry.Key, live[name])
		}) {
			closing[entry.Key] = records
		}
	}
	for keys := range maps.Values(formers) {
		slices.Sort(keys)
	}
	e.formers.Store(&formers)
	e.keepClosers(closing)
}

// isDisplaced reports whether an alert of an incident went to an overflow group instead of usual,
// the group of key. usual may be nil. The caller must hold Dispatcher.applyMu.
func (e *epoch) displaced(a *alert.Alert, key model.DeliveryKey, usual *group) bool {
	has := func(g *group) bool { return g != nil && len(g.among(model.AlertSet{a.Hash})) > 0 }
	if has(usual) || !e.setup.Extensions.ResolvesMuted(key) {
		return false
	}
	// The overflow group may drop the resolved alert before the closer has succeeded.
	return e.closers[key] != nil || slices.ContainsFunc(e.setup.Routes.Match(a.Labels), func(rt *route.Route) bool {
		team := e.allowances[rt]
		return team != nil && (has(e.find(rt, overflowLabels.Hash())) || has(e.find(team.top, overflowLabels.Hash())))
	})
}

// scanLedger makes the current run scan the ledger, unless the run is being replaced.
func (d *Dispatcher) scan() {
	if d.applying.TryLock() {
		defer d.applying.Unlock()
		d.current.Load().scan()
	}
}

func (g *group) audience() Audience { return Audience{g.route.Receiver, g.id.labels} }

// formerKeys returns the ledger keys under which the group's alerts may have been notified. The
// caller must not modify the slice.
func (g *group) formerKeys() []string {
	var keys []string
	if all := g.epoch.formers.Load(); all != nil && g.ping == nil && g.closes == nil {
		keys = (*all)[g.audience()]
	}
	if g.previous != "" && !slices.Contains(keys, g.previous) {
		keys = append(slices.Clip(keys), g.previous)
	}
	return keys
}

// keyUnder returns the key that the delivery would have if its group had this ledger key.
func (d *destination) under(group string) model.DeliveryKey {
	key := model.DeliveryKey{Group: group, Receiver: d.group.route.Receiver, Integration: d.key.Integration}
	if d.stage != nil {
		return key.Further(d.stage.Receiver)
	}
	return key
}

// notifiedUnder returns the alerts that any of the group's integrations knows under a ledger key.
func (g *group) notifiedUnder(key string) model.AlertSet {
	var all model.AlertSet
	for _, d := range g.deliveries {
		all = all.Union(notified(new(g.withoutImported(g.epoch.core.known(d.under(key))))))
	}
	return all
}

// currentKey returns the ledger key that the group must use now. That is its own key, unless its
// alerts were notified only under a former key that it can continue.
func (g *group) currentKey() string {
	formers := g.formerKeys()
	if len(formers) == 0 && !g.continues {
		return g.ledgerKey
	}
	own := g.route.LedgerKey(g.labels)
	if len(g.among(g.notifiedUnder(own))) > 0 {
		return own
	}
	if g.continues && g.canContinue(g.ledgerKey) {
		return g.ledgerKey
	}
	for _, key := range formers {
		if key != own && g.canContinue(key) {
			return key
		}
	}
	return own
}

// canContinue reports whether the group has alerts that were notified under key, and no other
// group could use that key (I2).
func (g *group) canContinue(key string) bool {
	e, alerts := g.epoch, g.notifiedUnder(key)
	if len(g.among(alerts)) == 0 {
		return false
	}
	for _, r := range e.core.stored(alerts) {
		if slices.ContainsFunc(g.audience().routes(e.setup.Routes, r.Load()), func(rt *route.Route) bool { return rt != g.route }) {
			return false
		}
	}
	for rt := range e.setup.Routes.All() {
		if rt.Receiver == g.route.Receiver && strings.HasPrefix(key, rt.Key) && rt.LedgerKey(g.labels) == key && e.find(rt, g.id.labels) != nil {
			return false
		}
	}
	return true
}

// findGroup returns the group of rt with this hash of labels, or nil.
func (e *epoch) find(rt *route.Route, labels model.AlertHash) *group {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.groups[groupID{rt.Idx, labels}]
}

// rekey replaces the group with one that has another ledger key and ticks at once.
func (g *group) rekey(key string) {
	e := g.epoch
	next := newGroupUnder(e, g.route, g.labels, key)
	next.previous, next.rebuilt, next.armed = g.ledgerKey, true, true
	next.continues = key != g.route.LedgerKey(g.labels)
	next.unacked.Store(g.unacked.Load())
	g.mu.Lock()
	e.mu.Lock()
	replaced := !g.dead && !e.over
	if replaced {
		next.members, next.begun, g.members, g.dead = g.members, g.begun, nil, true
		e.groups[g.id] = next
		e.core.schedule.push(&next.slot, time.Now())
	}
	e.mu.Unlock()
	g.mu.Unlock()
	if replaced {
		g.retire()
	}
}

// retire ends a group before its run ends. Its deliveries drop their pending messages.
func (g *group) retire() {
	g.retired.Store(true)
	g.close()
	for _, s := range []*slot{&g.slot, &g.unblock, &g.nextStage} {
		g.epoch.core.schedule.remove(s)
	}
	g.epoch.blockers.set(g, nil, nil)
	for _, d := range g.deliveries {
		d.entryChanged()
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
func (d *destination) withInherited(v *view, base model.Entry) model.Entry {
	g := d.group
	for _, key := range g.formerKeys() {
		if key == g.ledgerKey || d.forwards() {
			continue
		}
		former := g.epoch.core.known(d.under(key))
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
		base = Inherit(base, &former, g.epoch.setup.Routes, alerts)
	}
	return base
}
