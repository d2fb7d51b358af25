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
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// closerName marks the route of a closer.
//
// A closer is a hidden group with one delivery, for a ledger entry whose alerts have left its
// group. It pins these alerts, never notifies them as firing, and settles the entry when all of
// them have resolved. It cannot be muted.
const closerName = "closer"

// syncClosers creates or updates a closer for each key in wanted, and retires all other closers.
// The caller must hold Dispatcher.applyMu.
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
	// The former route's interval is unknown. A short one is harmless, because resolved
	// notifications wake no one.
	interval := scanInterval
	for rt := range run.setup.Routes.All() {
		interval = min(interval, rt.GroupInterval)
	}
	var all []*group
	byGroupKey := make(map[string][]*group)
	for _, key := range slices.SortedFunc(maps.Keys(recordsByKey), model.DeliveryKey.Compare) {
		g := run.closers[key]
		if g == nil {
			if g = run.newCloser(key, interval); g == nil {
				continue
			}
			run.closers[key] = g
		}
		g.addMembers(recordsByKey[key])
		all, byGroupKey[g.key] = append(all, g), append(byGroupKey[g.key], g)
	}
	// Schedule the closers last, because at its tick a closer looks up the other closers.
	run.closersByGroupKey.Store(&byGroupKey)
	for _, g := range all {
		run.dispatcher.schedule.pushEarlier(&g.tickSlot, time.Now())
	}
}

// newCloser returns a closer for key, or nil if the entry needs a resolved notification that no
// integration can send.
func (run *configRun) newCloser(key model.DeliveryKey, interval time.Duration) *group {
	var to Integration = noopIntegration(key.Integration)
	if run.setup.Extensions.ResolvesMuted(key) {
		all := run.setup.Receivers[key.Receiver]
		if all == nil && run.setup.Unrouted != nil {
			all = run.setup.Unrouted(key.Receiver)
		}
		i := slices.IndexFunc(all, func(i Integration) bool { return i.Identity() == key.Integration })
		if i >= 0 {
			to = all[i]
		} else if t := findTwins(key.Integration, all); t != nil {
			to = t
		} else {
			return nil
		}
	}
	receiver, ledgerKey := key.Routed()
	rt := route.NewDirect(closerName, receiver)
	rt.GroupInterval = interval
	g := newEmptyGroup(run, rt, alert.NewLabels(route.ParseKeyLabels(ledgerKey)), ledgerKey)
	g.closer = newDelivery(g, to, nil)
	g.closer.key = key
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
func (d *delivery) gateCloser(v *view, s Situation, base *model.Entry) Situation {
	if d.group.closer == nil {
		return s
	}
	known := base.Must.Union(base.Maybe)
	s.Firing, s.Muted, s.Resolved = nil, s.Muted.Union(s.Firing), s.Resolved.Intersect(known)
	// A node that is out of sync with its peers may lack an alert that still fires (I17).
	mayLackAlerts := !base.Must.SubsetOf(s.Resolved) && d.dispatcher.liveness.ignoreTimeouts(d.dispatcher.mode(), time.Now())
	if known.Intersects(s.Muted) || mayLackAlerts || slices.ContainsFunc(d.dispatcher.storedRecords(known), func(r *alert.Record) bool { return d.alertInUse(v, r) }) {
		s.Resolved = nil
	}
	return s
}

// alertInUse reports whether a closer must wait for an alert. That is the case if the view lacks
// the alert, or if a group that took the alert over from the closer's key has yet to notify this
// integration of its resolution.
func (d *delivery) alertInUse(v *view, r *alert.Record) bool {
	g, a := d.group, r.Load()
	return v.find(a.Hash) == nil || slices.ContainsFunc(g.audience().routes(g.run.setup.Routes, a), func(rt *route.Route) bool {
		heir := g.run.findGroup(rt, g.id.labels)
		return heir != nil && heir.owesResolved(d.key, a.Hash)
	})
}

// noopIntegration replaces an integration that keeps no incidents open. Its closer sends nothing,
// but the ledger must forget the alerts, or they would count as notified if they came back.
type noopIntegration string

func (u noopIntegration) Identity() string  { return string(u) }
func (noopIntegration) SendResolved() bool  { return false }
func (noopIntegration) CountNotification()  {}
func (noopIntegration) CountFailure(string) {}

func (noopIntegration) Send(context.Context, *notify.Message) notify.Result {
	return notify.Result{Err: errors.New("a closer has nothing to send to this integration"), Unsent: true}
}

// twins replaces an identity that is no longer configured, if other integrations of the receiver
// have the same destination. Any of them may have opened the incident, so all get the resolved
// notification. A service ignores it if it has no such incident.
type twins struct {
	identity string
	all      []Integration
}

// findTwins returns the configured integrations that have the same destination as identity and want
// resolved notifications. It returns nil if there are none.
func findTwins(identity string, configured []Integration) *twins {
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
		if unsent = unsent && res.Unsent; out.Err == nil {
			out = res
		}
	}
	out.Unsent = unsent
	return out
}
