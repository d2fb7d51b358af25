package dispatcher

import (
	"maps"
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Undelivered is a notification that is due, but has failed or gets no response. Its Outlook has the failures and the
// time of the next attempt.
type Undelivered struct {
	Outlook
	// HasNoResponse is set if the send in flight has had no response for some seconds.
	HasNoResponse bool
	// Group includes its resolved alerts.
	Group *GroupView
	// Reached has the group's other integrations that were notified of a firing alert, or of one that u has yet to deliver.
	Reached []Outlook
}

// HasResolvedAlert reports whether the notification lists an alert as firing that has resolved meanwhile. Only this
// integration is still sent that alert: if an edit changed the route to another receiver, that one would not get it.
func (u *Undelivered) HasResolvedAlert(now time.Time) bool {
	return slices.ContainsFunc(u.Group.Alerts, func(a GroupedAlert) bool { return a.Alert.Resolved(now) && u.NextFiring.Has(a.Alert.Hash) })
}

// noResponseDelay is how long a send lasts before it counts as getting no response.
const noResponseDelay = 2 * time.Second

// FailedKeys returns the delivery keys (group, receiver and integration) whose last known attempt has failed, with the
// time of the first failure. It is cheaper than Undelivered, but includes notifications that are no longer due.
func (d *Dispatcher) FailedKeys() map[model.DeliveryKey]model.Millis {
	var failed []*model.Entry
	for e := range d.opts.Entries() {
		if e.Attempt > 0 {
			failed = append(failed, e)
		}
	}
	since := make(map[model.DeliveryKey]model.Millis, len(failed))
	for _, e := range failed {
		if f := d.sending.FailuresOf(e); f.Count > 0 {
			since[e.Key] = f.Since
		}
	}
	for _, key := range d.sending.FailedWithoutClaim() {
		if f := d.sending.Failures(key); f.Count > 0 {
			since[key] = f.Since
		}
	}
	return since
}

// Undelivered returns the undelivered notifications of the selected keys, in the order of Groups. It covers
// escalations, fallbacks and resolved alerts, and what this node has tried without a quorum.
func (d *Dispatcher) Undelivered(selects func(model.DeliveryKey) bool) (all []Undelivered) {
	keys := slices.AppendSeq(d.sending.LongSends(), maps.Keys(d.FailedKeys()))
	slowIfBefore := d.opts.Now().Add(-noResponseDelay)
	for e := range d.opts.Claims() {
		if e.Claim.GrantedStamp.Time().Before(slowIfBefore) {
			keys = append(keys, e.Key)
		}
	}
	groupsOf := make(map[string]map[string]bool) // ledger keys, by the route's receiver
	keys = slices.DeleteFunc(keys, func(key model.DeliveryKey) bool { return !selects(key) })
	for _, key := range keys {
		receiver, group := key.Routed()
		if groupsOf[receiver] == nil {
			groupsOf[receiver] = make(map[string]bool)
		}
		groupsOf[receiver][group] = true
	}
	if len(groupsOf) == 0 {
		return nil
	}
	groups := d.Groups(GroupFilter{Receiver: func(name string) bool { return groupsOf[name] != nil }, Resolved: true})
	all = slices.Grow(all, len(keys))
	for i := range groups {
		g := &groups[i]
		if !groupsOf[g.Receiver][g.LedgerKey] {
			continue
		}
		outlooks := d.Outlook(g)
		for _, e := range d.Escalations(g) {
			outlooks = append(outlooks, e.Outlooks...)
		}
		for _, o := range outlooks {
			isDue, hasNoResponse := o.Due || o.Limit != nil, o.Sending && o.SendingSince.Before(slowIfBefore)
			if isDue && (o.Failures > 0 || hasNoResponse) && selects(o.Key) {
				u := Undelivered{Outlook: o, HasNoResponse: hasNoResponse, Group: g}
				u.Reached = u.othersNotified(outlooks)
				all = append(all, u)
			}
		}
	}
	return all
}

// othersNotified returns the outlooks of the other integrations that know of a firing alert, or have had a message
// since one of u's alerts began. An integration that also got the end of the alerts knows of none.
func (u *Undelivered) othersNotified(outlooks []Outlook) (reached []Outlook) {
	var began time.Time
	for _, a := range u.Group.Alerts {
		if u.NextFiring.Has(a.Alert.Hash) {
			began = model.Sooner(began, alert.Time(a.Alert.StartsAt))
		}
	}
	for i := range outlooks {
		if o := &outlooks[i]; o.Key != u.Key && (o.Notified || !began.IsZero() && o.Last.After(began)) {
			reached = append(reached, *o)
		}
	}
	return reached
}
