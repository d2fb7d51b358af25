package plan

import (
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// This file predicts how the dispatcher's groups would treat the ledger entries from before the change. It follows
// rule_route_edit.go, rule_address.go and rule_replaced_integration.go there.

// isReaddressed reports whether the change gives the integration of e another address than its last message had.
func (ev *evaluation) isReaddressed(in *Input, g *group, e *model.Entry) bool {
	if ev.previous == nil {
		return false
	}
	before, after := ev.previous.addressOf(e.Key), ev.addressOf(e.Key)
	to := dispatcher.Destination{Secret: in.Secret, Address: after, Route: g.route, GroupKey: route.GroupKeyOf(g.ledgerKey)}
	return to.Replaces(e, before.Digest != after.Digest && before.Digest != "" && after.Digest != "")
}

// revealed returns the firing alerts that a webhook's limit has kept out of the last message under a former key, if
// the change parts them from other alerts. There may be room for them now.
func (ev *evaluation) revealed(g *group, former *model.Entry) model.AlertSet {
	if ev.previous == nil || former.Must.SubsetOf(g.firing) {
		return nil
	}
	return notify.Unlisted(former.Data, former.Must).Intersect(g.firing)
}

// continuedKey returns the ledger key under which the group would continue an open incident, or "". That is its own
// key, or else the first former key that no other group has a claim to.
func (ev *evaluation) continuedKey(g *group) string {
	notified := func(key string) model.AlertSet { return ev.open.notified[audienceKey{g.audience, key}] }
	if notified(g.ledgerKey).Intersects(g.members()) || ev.hasAbandonedIncident(g) {
		return g.ledgerKey
	}
	for _, key := range ev.open.keysWith(g) {
		claimants := slices.Concat(ev.byGroupKey[audienceKey{g.audience, route.GroupKeyOf(key)}], withAny(ev.byAlert, g.audience, notified(key)))
		if !slices.ContainsFunc(claimants, func(other *group) bool { return other != g }) {
			return key
		}
	}
	return ""
}

// hasAbandonedIncident reports whether rerouted alerts would hold an incident under the group's own key, at one of
// its services. The group then joins that incident.
func (ev *evaluation) hasAbandonedIncident(g *group) bool {
	return slices.ContainsFunc(ev.open.byGroupKey[route.GroupKeyOf(g.ledgerKey)], func(e *model.Entry) bool {
		isRerouted := func(h model.AlertHash) bool {
			return ev.alerts[h] != nil && dispatcher.HasLeft(ev.config.Routes, ev.alerts[h].Labels, e.Key)
		}
		sharesService := func(i *notify.Integration) bool {
			key := model.DeliveryKey{Receiver: g.route.Receiver, Integration: i.Identity()}
			return i.SendResolved() && ev.extensions().ClosesIncidents(key) &&
				dispatcher.MayShareService(key.Integration, e.Key.Integration, ev.addressOf(key).Service, ev.addressOf(e.Key).Service)
		}
		return slices.ContainsFunc(e.Must.Union(e.Maybe).Minus(g.members()), isRerouted) && slices.ContainsFunc(ev.integrations(g.route.Receiver), sharesService)
	})
}

// renamedTo returns the active receivers that can stand in for the integration of e, if that is no longer active.
func (ev *evaluation) renamedTo(in *Input, e *model.Entry) (names []string) {
	if ev.config == nil || ev.hasIntegration(e.Key.Receiver, e.Key.Integration) {
		return nil
	}
	for name, r := range ev.config.Receivers {
		if slices.ContainsFunc(r.Integrations, func(i *notify.Integration) bool {
			return i.SendResolved() && dispatcher.SameRecipient(e, in.Secret, i.Identity(), ev.addressOf(model.DeliveryKey{Receiver: name, Integration: i.Identity()}))
		}) {
			names = append(names, name)
		}
	}
	return names
}
