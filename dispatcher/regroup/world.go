package regroup

import (
	"iter"
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// World is a configuration, with read access to the alerts and the ledger.
type World struct {
	Routes *route.Tree
	// EditedAt is when the configuration replaced an earlier version, or 0 if it is the first.
	EditedAt model.Millis
	// Addresses returns the addresses of the integrations, and Secret the cluster's key for their fingerprints.
	Addresses func() AddressBook
	Secret    func() []byte
	// Known returns the ledger entry of a key, which is empty if there is none.
	Known func(model.DeliveryKey) model.Entry
	// Alert returns an alert of any group, or nil.
	Alert func(model.AlertHash) *alert.Alert
	// HasGroup reports whether a route has a group with these group labels.
	HasGroup func(*route.Route, alert.Labels) bool
	// Rerouted yields the firing alerts of the entries with this group key that edits have taken alerts away from.
	Rerouted func(groupKey string) iter.Seq2[model.DeliveryKey, model.AlertHash]
}

// Group is one group at one moment.
type Group struct {
	*World
	Route  *route.Route
	Labels alert.Labels
	// Key is the ledger key that the group uses. ContinuesKey is set if that is a former key, and not its route's.
	Key          string
	ContinuesKey bool
	// FormerKeys lists the ledger keys of the same Audience under which its alerts may have been notified.
	FormerKeys []string
	// Firing and Resolved are the unmuted alerts, and Muted all others. Member returns any of them.
	Firing, Resolved, Muted model.AlertSet
	Member                  func(model.AlertHash) *alert.Alert
	// OnlyTimedOut is set if the alerts in Firing have all timed out, and fire only because the node is cut off.
	OnlyTimedOut bool
}

// Integration is an integration that a Group notifies, directly or by escalation, fallback or rotation.
type Integration struct {
	// Key is its key under Group.Key.
	Key model.DeliveryKey
	// MayKeepIncidents is set if the service may keep one incident for each group key, and page only when it opens one.
	// That is so for PagerDuty and the like, and for a webhook, whose reader is unknown.
	MayKeepIncidents bool
	// ClosesIncidents is set if it certainly does, so that the dispatcher resolves the incidents under former keys.
	// A receiver's resolve_muted overrides both.
	ClosesIncidents bool
	// IsOnCall is set if it belongs to the member on call of the route's receiver, which is a rotation.
	IsOnCall bool
}

// Audience identifies a group by its receiver and group labels. Unlike the group key, it stays the same when the
// route's matchers are edited.
type Audience struct {
	// Receiver is the route's receiver, and Labels is the hash of the group labels.
	Receiver string
	Labels   model.AlertHash
}

// AudienceOf returns the audience of a ledger entry's key.
func AudienceOf(key model.DeliveryKey) Audience {
	receiver, group := key.Routed()
	return Audience{receiver, alert.NewLabels(route.ParseKeyLabels(group)).Hash()}
}

// RoutesTo returns the routes on which an alert reaches an audience.
func (w *World) RoutesTo(audience Audience, a *alert.Alert) []*route.Route {
	return slices.DeleteFunc(w.Routes.Match(a.Labels), func(r *route.Route) bool {
		return r.Receiver != audience.Receiver || r.GroupHash(a.Labels) != audience.Labels
	})
}

// HasLeft reports whether an alert is no longer routed to the group of key.
func (w *World) HasLeft(a *alert.Alert, key model.DeliveryKey) bool {
	receiver, group := key.Routed()
	return !slices.ContainsFunc(w.Routes.Match(a.Labels), func(r *route.Route) bool {
		return r.Receiver == receiver && r.LedgerKey(r.GroupLabels(a.Labels)) == group
	})
}

// Notified returns the alerts that the receiver of e may know as firing, including those that are being sent.
func Notified(e *model.Entry) model.AlertSet {
	all := e.Must.Union(e.Maybe)
	if e.Claim != nil {
		all = all.Union(e.Claim.Firing)
	}
	return all
}
