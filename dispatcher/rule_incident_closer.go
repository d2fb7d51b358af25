package dispatcher

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/regroup"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// DiskFull has opened an incident at PagerDuty. An edit then routes the alert to another receiver, or to a group that
// can't continue its key. When DiskFull resolves, no group has the old key any more, so the incident would stay open
// forever, and swallow the page of any later alert with that key.
//
// So a closer takes over the old ledger entry. It is a hidden group with one delivery. It keeps the entry's alerts in
// the store, never notifies them as firing, and sends the resolved notification when all of them have resolved. It
// cannot be muted.

// closerName marks the route of a closer.
const closerName = "closer"

// syncClosers creates or updates a closer for each key in recordsByKey, and retires all other
// closers. The caller must hold Dispatcher.applyMu.
func (run *configRun) syncClosers(recordsByKey map[model.DeliveryKey][]*alert.Record) {
	for key, g := range run.closers {
		if recordsByKey[key] == nil {
			g.retire()
			delete(run.closers, key)
		}
	}
	if len(recordsByKey) == 0 {
		run.closersByGroupKey.Store(nil)
		return
	}
	// The former route's group interval is unknown. A short one is harmless, because resolved
	// notifications do not page anyone.
	interval := scanInterval
	for rt := range run.setup.Routes.All() {
		interval = min(interval, rt.GroupInterval)
	}
	var all []*group
	byGroupKey := make(map[string][]*group)
	for _, key := range slices.SortedFunc(maps.Keys(recordsByKey), model.DeliveryKey.Compare) {
		g := run.closers[key]
		if g == nil {
			g = run.newCloser(key, recordsByKey[key], interval)
			run.closers[key] = g
		}
		g.addMembers(recordsByKey[key])
		all = append(all, g)
		byGroupKey[g.key] = append(byGroupKey[g.key], g)
	}
	// Schedule the closers last, because at its tick a closer looks up the other closers.
	run.closersByGroupKey.Store(&byGroupKey)
	for _, g := range all {
		run.dispatcher.schedule.pushEarlier(&g.tickSlot, time.Now())
	}
}

// closingIntegration returns the integration through which a closer resolves the entry of key, whose alerts are
// records. Where no incident needs closing, it returns one that sends nothing.
func (run *configRun) closingIntegration(key model.DeliveryKey, records []*alert.Record) sender.Integration {
	if run.setup.Extensions.ClosesIncidents(key) || run.hasMovedAsOne(key, records) {
		if i := run.configuredFor(key); i != nil {
			return i
		}
	}
	noop := noopIntegration(key.Integration)
	if run.setup.hasIntegration(key.Receiver, key.Integration) {
		return noop
	}
	_, isRouted := run.setup.Receivers[key.Receiver]
	switch s := run.successorOf(key); {
	case s.closesIncidents:
		return s.integration
	case isRouted || s.integration != nil || run.setup.Extensions.ClosesIncidents(key):
		return removedIntegration{noop}
	default:
		return noop
	}
}

// configuredFor returns the integration of key, or else those of its receiver with the same destination, even if the
// receiver has no route. It returns nil if there are none.
func (run *configRun) configuredFor(key model.DeliveryKey) sender.Integration {
	all := run.setup.Receivers[key.Receiver]
	if all == nil && run.setup.Unrouted != nil {
		all = run.setup.Unrouted(key.Receiver)
	}
	if i := slices.IndexFunc(all, func(i sender.Integration) bool { return i.Identity() == key.Integration }); i >= 0 {
		return all[i]
	}
	if s := findSubstitutes(key.Integration, all); s != nil {
		return s
	}
	return nil
}

// hasMovedAsOne reports whether key belongs to a webhook whose alerts have all moved to one group. That group may give up
// the key to open a new incident. The webhook must still get its resolved notification under the key.
func (run *configRun) hasMovedAsOne(key model.DeliveryKey, records []*alert.Record) bool {
	audience := regroup.AudienceOf(key)
	if !run.setup.Extensions.ResolvesMuted(key) || !run.setup.hasIntegration(key.Receiver, key.Integration) {
		return false
	}
	var to *route.Route
	for _, rec := range records {
		routes := run.world.RoutesTo(audience, rec.Load())
		if len(routes) != 1 || to != nil && to != routes[0] {
			return false
		}
		to = routes[0]
	}
	return to != nil
}

// reroutedAlerts yields the firing alerts of the closers with a group key, each with the key of its closer.
func (run *configRun) reroutedAlerts(groupKey string) iter.Seq2[model.DeliveryKey, model.AlertHash] {
	return func(yield func(model.DeliveryKey, model.AlertHash) bool) {
		for _, g := range run.closersWithKey(groupKey) {
			for a := range g.allMembers {
				if !a.Resolved(run.opts.Now()) && !yield(g.closer.key, a.Hash) {
					return
				}
			}
		}
	}
}

// newCloser returns a closer for key.
func (run *configRun) newCloser(key model.DeliveryKey, records []*alert.Record, interval time.Duration) *group {
	receiver, ledgerKey := key.Routed()
	rt := route.NewDirect(closerName, receiver)
	rt.GroupInterval = interval
	g := newEmptyGroup(run, rt, alert.NewLabels(route.ParseKeyLabels(ledgerKey)), ledgerKey)
	g.closer = newDeliveryWithKey(g, run.closingIntegration(key, records), nil, key)
	g.deliveries = []*delivery{g.closer}
	return g
}

// addMembers adds records to a closer.
func (g *group) addMembers(records []*alert.Record) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range records {
		if h := r.Load().Hash; g.members[h] == nil && r.Hold() {
			g.members[h] = r
		}
	}
}

// gateCloser is the filter of a closer. It lets resolved alerts through only once all alerts that
// the receiver knows have resolved.
func (r *recipient) gateCloser(v *view, s due.Situation, base *model.Entry) due.Situation {
	if r.group.closer == nil {
		return s
	}
	known := base.Must.Union(base.Maybe)
	if _, isRemoved := r.integration.(removedIntegration); isRemoved {
		// Nothing is sent, as for an alert that resolved while muted. The ledger must still not count the alert's
		// next firing as notified, and that firing may have begun already.
		recurred := slices.DeleteFunc(slices.Clone(s.Firing), func(h model.AlertHash) bool { return !v.beganAfterMessage(h, base) })
		s.ResolvedMuted = s.ResolvedMuted.Union(s.Resolved).Union(recurred)
	}
	s.Muted = s.Muted.Union(s.Firing)
	s.Firing = nil
	s.Resolved = s.Resolved.Intersect(known)
	// A node that is out of sync with its peers may lack an alert that still fires (I17).
	mayLackAlerts := !base.Must.SubsetOf(s.Resolved) && r.dispatcher.liveness.isCutOff(r.dispatcher.sending.Mode(), time.Now())
	inUse := func(rec *alert.Record) bool { return r.alertInUse(v, rec) }
	if known.Intersects(s.Muted) || mayLackAlerts || slices.ContainsFunc(r.dispatcher.storedRecords(known), inUse) {
		s.Resolved = nil
	}
	return s
}

// alertInUse reports whether a closer must wait for an alert. It must wait if a removed integration may still be put
// back, if its view lacks the alert, or if the alert's new group has yet to send this integration the resolved
// notification.
func (r *recipient) alertInUse(v *view, rec *alert.Record) bool {
	g := r.group
	a := rec.Load()
	if _, isRemoved := r.integration.(removedIntegration); isRemoved && !resolvedBefore(a, v.now.Add(-resolvedRetryTTL)) {
		return true
	}
	return v.find(a.Hash) == nil || slices.ContainsFunc(g.run.world.RoutesTo(g.audience(), a), func(rt *route.Route) bool {
		other := g.run.findGroup(rt, g.id.labels)
		return other != nil && (other.hasYetToResolve(r.key, a.Hash) || r.mayResolveAlertsOf(other))
	})
}

// mayResolveAlertsOf reports whether a closer's message could resolve the firing alerts of another group, because the
// receiver may not tell group keys apart.
func (r *recipient) mayResolveAlertsOf(other *group) bool {
	if !r.integration.SendResolved() || r.closesIncidents() {
		return false
	}
	return slices.ContainsFunc(other.deliveries, func(d *delivery) bool {
		return d.key.Receiver == r.key.Receiver && d.key.Integration == r.key.Integration && len(regroup.Notified(new(d.knownEntry()))) > 0
	})
}

// noopIntegration takes the place of an integration that has no incidents to close. Its closer sends
// nothing. The closer is still needed to make the ledger forget the alerts, which would otherwise
// count as already notified if they came back.
type noopIntegration string

func (u noopIntegration) Identity() string     { return string(u) }
func (noopIntegration) SendResolved() bool     { return false }
func (noopIntegration) Timeout() time.Duration { return 0 }
func (noopIntegration) CountNotification()     {}
func (noopIntegration) CountFailure(string)    {}

func (noopIntegration) Send(context.Context, *notify.Message) notify.Result {
	return notify.Result{Err: errors.New("a closer has nothing to send to this integration"), Unsent: true}
}

// removedIntegration takes the place of an integration whose destination is no longer configured. Its closer keeps
// the resolved alerts for resolvedRetryTTL, so that they are notified if the edit is reverted.
type removedIntegration struct{ noopIntegration }

// substitutes takes the place of an integration that is no longer configured. It consists of the receiver's
// other integrations with the same destination. Any of them may have opened the incident, so all of
// them send the resolved notification. A service ignores that notification if it has no such
// incident.
type substitutes struct {
	identity string
	all      []sender.Integration
}

// findSubstitutes returns the configured integrations that have the same destination as identity and want
// resolved notifications. It returns nil if there are none.
func findSubstitutes(identity string, configured []sender.Integration) *substitutes {
	s := &substitutes{identity: identity}
	for _, i := range configured {
		if i.SendResolved() && config.SameDestination(i.Identity(), identity) {
			s.all = append(s.all, i)
		}
	}
	if len(s.all) == 0 {
		return nil
	}
	return s
}

func (s *substitutes) Identity() string           { return s.identity }
func (s *substitutes) SendResolved() bool         { return true }
func (s *substitutes) Timeout() time.Duration     { return s.all[0].Timeout() }
func (s *substitutes) CountNotification()         { s.all[0].CountNotification() }
func (s *substitutes) CountFailure(reason string) { s.all[0].CountFailure(reason) }

// Send sends to all substitutes and returns the first failure. It sends concurrently, so that one that hangs
// does not use up the deadline of the rest.
func (s *substitutes) Send(ctx context.Context, m *notify.Message) notify.Result {
	results := make([]notify.Result, len(s.all))
	var wg sync.WaitGroup
	for n, i := range s.all {
		wg.Go(func() { results[n] = i.Send(ctx, new(*m)) })
	}
	wg.Wait()
	var out notify.Result
	unsent := true
	for _, res := range results {
		unsent = unsent && res.Unsent
		if out.Err == nil {
			out = res
		}
	}
	out.Unsent = unsent
	return out
}
