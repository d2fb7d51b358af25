package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// A group's key contains the matchers of its route, so a route edit moves alerts to other keys,
// while the ledger and the receiver still know them under the former key. Three rules handle this.
// They depend only on the ledger, the alerts and the routes, so all nodes agree, even after a
// restart.
//
//   - A group with the same receiver and labels keeps using the former key while it has alerts
//     that were notified under it (rule_route_edit_key.go). The receiver's incident continues.
//     That must not cost a new alert its page (group.needsOwnIncident).
//   - Otherwise, as when groups were split or merged, the new group inherits the moved alerts
//     (rule_route_edit_inherit.go). They count as already notified, unless the receiver files
//     incidents by key, or its address has changed (rule_address.go).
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
func (run *configRun) scanLedger() { run.syncClosers(run.findFormerKeys()) }

// findFormerKeys updates formerKeys, and returns the alerts of each entry that needs a closer.
func (run *configRun) findFormerKeys() map[model.DeliveryKey][]*alert.Record {
	live := make(map[model.DeliveryKey]*group)
	for _, g := range run.listGroups() {
		live[g.baseKey()] = g
	}
	former := make(map[model.DeliveryKey]Audience)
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
		former[name] = AudienceOf(entry.Key)
		records := run.dispatcher.storedRecords(alerts)
		needsCloser := slices.ContainsFunc(records, func(r *alert.Record) bool {
			return dropped || HasLeft(run.setup.Routes, r.Load().Labels, entry.Key)
		})
		if needsCloser && !run.givesUpClosing(entry, records) {
			closing[entry.Key] = records
		}
	}
	run.formerKeys.Store(newFormerKeys(former))
	return closing
}

// scanLedger makes the current run scan the ledger, unless the run is being replaced.
func (d *Dispatcher) scanLedger() {
	if d.applyMu.TryLock() {
		defer d.applyMu.Unlock()
		d.current.Load().scanLedger()
	}
}

func (g *group) audience() Audience { return Audience{g.route.Receiver, g.id.labels} }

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
	return g != nil && slices.ContainsFunc(g.formerKeys(g.allMembers), func(key string) bool {
		return model.GroupID(v.Receiver, key) == id && len(g.filterMembers(g.notifiedUnder(key))) > 0
	})
}
