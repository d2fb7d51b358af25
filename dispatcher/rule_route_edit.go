package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/regroup"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// DiskFull has paged PagerDuty, and somebody adds a matcher to its route. The alert's group now has another key,
// while the ledger and PagerDuty know the alert under the former key. Without a rule, it would page again, and the
// first incident would never be resolved.
//
// Package regroup decides whether the new group continues the former key, or inherits alerts from it. This file
// finds the former keys in the ledger, and describes the groups to that package. If no group continues a key, a closer
// resolves its incident (rule_incident_closer.go).

// scanInterval is how often the ledger is scanned for former keys. A reload triggers a scan at
// once. The periodic scan finds entries and alerts that arrive later.
const scanInterval = 30 * time.Second

// scanLedger finds the entries whose notified alerts may have left their group, and updates run.formerKeys and
// run.closers. The caller must hold Dispatcher.applyMu.
func (run *configRun) scanLedger() { run.syncClosers(run.findFormerKeys()) }

// findFormerKeys updates formerKeys, and returns the alerts of each entry that needs a closer.
func (run *configRun) findFormerKeys() map[model.DeliveryKey][]*alert.Record {
	live := make(map[model.DeliveryKey]*group)
	for _, g := range run.listGroups() {
		live[g.baseKey()] = g
	}
	former := make(map[model.DeliveryKey]regroup.Audience)
	closing := make(map[model.DeliveryKey][]*alert.Record)
	for entry := range run.opts.Entries() {
		alerts := regroup.Notified(entry)
		if len(alerts) == 0 || model.IsHiddenGroup(entry.Key.Group) {
			continue
		}
		var name model.DeliveryKey // of the entry's group
		name.Receiver, name.Group = entry.Key.Routed()
		dropped := run.isDropped(entry.Key, name.Receiver)
		g := live[name]
		ownsEntry := g != nil && !dropped && !g.continuesKey
		if ownsEntry && len(g.filterMembers(alerts)) == len(alerts) {
			continue // no alert has left
		}
		former[name] = regroup.AudienceOf(entry.Key)
		records := run.dispatcher.storedRecords(alerts)
		needsCloser := slices.ContainsFunc(records, func(r *alert.Record) bool {
			return dropped || run.world.HasLeft(r.Load(), entry.Key)
		})
		if needsCloser && !run.givesUpClosing(entry, records) {
			closing[entry.Key] = records
		}
	}
	run.formerKeys.Store(newFormerKeys(former))
	return closing
}

// isDropped reports whether the alerts that are routed to routeReceiver no longer reach the integration of key. That is
// so if the integration is removed or has another destination, or if the escalation or fallback that led to it is removed.
func (run *configRun) isDropped(key model.DeliveryKey, routeReceiver string) bool {
	reachesReceiver := routeReceiver == key.Receiver ||
		slices.ContainsFunc(run.stages[routeReceiver], func(s escalation.Stage) bool { return s.Receiver == key.Receiver })
	return !reachesReceiver || !run.setup.hasIntegration(key.Receiver, key.Integration)
}

// scanLedger makes the current run scan the ledger, unless the run is being replaced.
func (d *Dispatcher) scanLedger() {
	if d.applyMu.TryLock() {
		defer d.applyMu.Unlock()
		d.current.Load().scanLedger()
	}
}

// newWorld describes the run to package regroup.
func (run *configRun) newWorld() *regroup.World {
	return &regroup.World{
		Routes: run.setup.Routes, EditedAt: run.setup.EditedAt, Secret: run.opts.FingerprintSecret,
		Known: run.dispatcher.sending.Known, Rerouted: run.reroutedAlerts,
		Addresses: func() regroup.AddressBook { return *run.addresses.Load() },
		HasGroup:  func(r *route.Route, labels alert.Labels) bool { return run.findGroup(r, labels.Hash()) != nil },
		Alert: func(h model.AlertHash) *alert.Alert {
			if r, ok := run.opts.Store.Get(h); ok {
				return r.Load()
			}
			return nil
		},
	}
}

// regrouping describes the group to package regroup, without its alerts.
func (g *group) regrouping() *regroup.Group {
	return &regroup.Group{World: g.run.world, Route: g.route, Labels: g.labels, Key: g.ledgerKey, ContinuesKey: g.continuesKey}
}

// regrouping describes the view's group to package regroup, with the view's alerts.
func (v *view) regrouping() regroup.Group {
	g := v.group.regrouping()
	g.Firing, g.Resolved, g.Muted = v.firing, v.resolved, v.muted.Union(v.resolvedMuted)
	g.FormerKeys, g.OnlyTimedOut = v.group.formerKeys(v.allAlerts), v.allTimedOut(v.firing)
	g.Member = func(h model.AlertHash) *alert.Alert { return v.find(h).alert }
	return *g
}

// regroupingNow is like view.regrouping, between ticks. It also returns the group's integrations.
func (g *group) regroupingNow() (_ regroup.Group, integrations []regroup.Integration) {
	m := g.run.newMuter(g.route, g.opts.Now())
	m.dryRun = true
	v := g.newView(g.records(), time.Now(), m)
	for _, d := range g.deliveries {
		integrations = append(integrations, d.regrouping(v))
	}
	return v.regrouping(), integrations
}

func (r *recipient) regrouping(v *view) regroup.Integration {
	return regroup.Integration{
		Key: r.key, MayKeepIncidents: r.resolvesMuted(), ClosesIncidents: r.closesIncidents(), IsOnCall: r.stage != nil && r.isFirstLine(v),
	}
}

func (g *group) audience() regroup.Audience {
	return regroup.Audience{Receiver: g.route.Receiver, Labels: g.id.labels}
}

// WasNotifiedAs reports whether one of the group's alerts was notified under a former key with this
// [model.GroupID].
func (v *GroupView) WasNotifiedAs(id string) bool {
	g := v.group
	return g != nil && slices.ContainsFunc(g.formerKeys(g.allMembers), func(key string) bool {
		if model.GroupID(v.Receiver, key) != id {
			return false
		}
		now, integrations := g.regroupingNow()
		return now.WasNotifiedUnder(key, integrations)
	})
}
