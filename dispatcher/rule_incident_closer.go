package dispatcher

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// closerName marks the route of a closer.
//
// Alerts can leave a group without resolving, for example after a route is edited. The receiver's
// incident would then stay open forever. A closer prevents that. It is a hidden group with one
// delivery, which takes over the old group's ledger entry. It pins the entry's alerts, never
// notifies them as firing, and settles the entry when all of them have resolved. It cannot be
// muted.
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

// closingIntegration returns the integration through which a closer settles the entry of key.
func (run *configRun) closingIntegration(key model.DeliveryKey, records []*alert.Record) sender.Integration {
	if run.setup.Extensions.ClosesIncidents(key) || run.hasSoleHeir(key, records) {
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

// configuredFor returns the integration of key or its twins, even if its receiver has no route. It returns nil if
// there are none.
func (run *configRun) configuredFor(key model.DeliveryKey) sender.Integration {
	all := run.setup.Receivers[key.Receiver]
	if all == nil && run.setup.Unrouted != nil {
		all = run.setup.Unrouted(key.Receiver)
	}
	if i := slices.IndexFunc(all, func(i sender.Integration) bool { return i.Identity() == key.Integration }); i >= 0 {
		return all[i]
	}
	if t := findTwins(key.Integration, all); t != nil {
		return t
	}
	return nil
}

// hasSoleHeir reports whether key belongs to a webhook whose alerts have all moved to one group. That group may
// leave the key for the sake of an incident service (group.needsOwnIncident), and the webhook must still get its
// end under that key.
func (run *configRun) hasSoleHeir(key model.DeliveryKey, records []*alert.Record) bool {
	audience := AudienceOf(key)
	if !run.setup.Extensions.ResolvesMuted(key) || !run.setup.hasIntegration(key.Receiver, key.Integration) || !run.filesIncidents(audience.Receiver) {
		return false
	}
	var heir *route.Route
	for _, rec := range records {
		routes := audience.routes(run.setup.Routes, rec.Load())
		if len(routes) != 1 || heir != nil && heir != routes[0] {
			return false
		}
		heir = routes[0]
	}
	return heir != nil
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
		// As after a muted end, the ledger must not count the next firing as notified. It may have begun.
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

// alertInUse reports whether a closer must wait for an alert. It must wait if its view lacks the
// alert. It must also wait if another group has taken the alert over, and still owes this
// integration the resolved notification, or if a removed integration may still come back for it.
func (r *recipient) alertInUse(v *view, rec *alert.Record) bool {
	g := r.group
	a := rec.Load()
	if _, isRemoved := r.integration.(removedIntegration); isRemoved && !resolvedBefore(a, v.now.Add(-resolvedRetryTTL)) {
		return true
	}
	return v.find(a.Hash) == nil || slices.ContainsFunc(g.audience().routes(g.run.setup.Routes, a), func(rt *route.Route) bool {
		heir := g.run.findGroup(rt, g.id.labels)
		return heir != nil && (heir.hasYetToResolve(r.key, a.Hash) || r.mayEndAlertsOf(heir))
	})
}

// mayEndAlertsOf reports whether a closer's message could end the firing alerts of heir, because its receiver
// may not tell group keys apart.
func (r *recipient) mayEndAlertsOf(heir *group) bool {
	if !r.integration.SendResolved() || r.closesIncidents() {
		return false
	}
	return slices.ContainsFunc(heir.deliveries, func(d *delivery) bool {
		return d.key.Receiver == r.key.Receiver && d.key.Integration == r.key.Integration && len(notifiedAlerts(new(d.knownEntry()))) > 0
	})
}

// noopIntegration stands in for an integration that has no incidents to close. Its closer sends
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

// removedIntegration stands in for an integration that is no longer configured, and has no twins. Its
// closer keeps the ends for resolvedRetryTTL, so that they are notified if the edit is taken back.
type removedIntegration struct{ noopIntegration }

// twins stands in for an integration that is no longer configured. It consists of the receiver's
// other integrations with the same destination. Any of them may have opened the incident, so all of
// them send the resolved notification. A service ignores that notification if it has no such
// incident.
type twins struct {
	identity string
	all      []sender.Integration
}

// findTwins returns the configured integrations that have the same destination as identity and want
// resolved notifications. It returns nil if there are none.
func findTwins(identity string, configured []sender.Integration) *twins {
	t := &twins{identity: identity}
	for _, i := range configured {
		if i.SendResolved() && config.SameDestination(i.Identity(), identity) {
			t.all = append(t.all, i)
		}
	}
	if len(t.all) == 0 {
		return nil
	}
	return t
}

func (t *twins) Identity() string           { return t.identity }
func (t *twins) SendResolved() bool         { return true }
func (t *twins) Timeout() time.Duration     { return t.all[0].Timeout() }
func (t *twins) CountNotification()         { t.all[0].CountNotification() }
func (t *twins) CountFailure(reason string) { t.all[0].CountFailure(reason) }

// Send sends to all twins and returns the first failure. It sends concurrently, so that a hung twin
// does not use up the deadline of the rest.
func (t *twins) Send(ctx context.Context, m *notify.Message) notify.Result {
	results := make([]notify.Result, len(t.all))
	var wg sync.WaitGroup
	for n, i := range t.all {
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
