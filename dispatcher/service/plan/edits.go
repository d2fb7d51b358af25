package plan

import (
	"iter"
	"math"
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/regroup"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// This file describes an evaluation to package regroup, which says how the groups would treat the ledger entries from
// before the change.

func (ev *evaluation) newWorld(in *Input) *regroup.World {
	var (
		editedAt  model.Millis
		addresses regroup.AddressBook
	)
	if ev.previous != nil {
		editedAt = math.MaxInt64 // after every message
		addresses = addresses.Updated(ev.previous.addresses, 0)
	}
	addresses = addresses.Updated(ev.addresses, editedAt)
	return &regroup.World{
		Routes: ev.config.Routes, EditedAt: editedAt, Known: ev.ledger.entry, Rerouted: ev.reroutedAlerts,
		Addresses: func() regroup.AddressBook { return addresses },
		Secret:    func() []byte { return in.Secret },
		Alert:     func(h model.AlertHash) *alert.Alert { return ev.alerts[h] },
		HasGroup: func(r *route.Route, labels alert.Labels) bool {
			return ev.groups[groupKey{r.Receiver, r.LedgerKey(labels)}] != nil
		},
	}
}

// reroutedAlerts yields the firing alerts that have left the entries with a group key.
func (ev *evaluation) reroutedAlerts(groupKey string) iter.Seq2[model.DeliveryKey, model.AlertHash] {
	return func(yield func(model.DeliveryKey, model.AlertHash) bool) {
		for _, e := range ev.ledger.byGroupKey[groupKey] {
			for _, h := range regroup.Notified(e) {
				if a := ev.alerts[h]; a != nil && ev.world.HasLeft(a, e.Key) && !yield(e.Key, h) {
					return
				}
			}
		}
	}
}

// regrouping returns g with the key that it would choose at its first tick.
func (ev *evaluation) regrouping(in *Input, g *group) *regroup.Group {
	if g.regrouping != nil {
		return g.regrouping
	}
	r := &regroup.Group{
		World: ev.world, Route: g.route, Labels: g.labels, Key: g.ledgerKey, Firing: g.firing, Muted: g.muted,
		Member: ev.world.Alert, FormerKeys: withAny(ev.ledger.keysByAlert, g.audience, g.members()),
	}
	slices.Sort(r.FormerKeys)
	var all []regroup.Integration
	for to := range ev.receiversOf(g) {
		for _, i := range ev.integrations(to) {
			all = append(all, ev.integrationOf(in, g, to, i))
		}
	}
	r.Key = r.ChooseKey(all)
	r.ContinuesKey = r.Key != g.ledgerKey
	g.regrouping = r
	return r
}

// integrationOf describes an integration of to, which is the group's receiver or one of its stages.
func (ev *evaluation) integrationOf(in *Input, g *group, to string, i *notify.Integration) regroup.Integration {
	key := deliveryKey(g, to, i)
	return regroup.Integration{
		Key: key, IsOnCall: to == ev.shift(in, g.route.Receiver).Member,
		MayKeepIncidents: i.SendResolved() && ev.extensions().ResolvesMuted(key),
		ClosesIncidents:  i.SendResolved() && ev.extensions().ClosesIncidents(key),
	}
}

// knownEntry returns what an integration knows of the group's alerts, and those that it must be sent again.
func (ev *evaluation) knownEntry(in *Input, g *group, to string, i *notify.Integration) (_ model.Entry, renotify model.AlertSet) {
	r, integration := ev.regrouping(in, g), ev.integrationOf(in, g, to, i)
	integration.Key = integration.Key.Under(r.Key)
	own := r.Known(integration.Key)
	known, moved := r.Inherit(integration, own)
	return known, r.Renotifications(integration.Key, &own).Union(moved)
}

// renamedTo returns the active receivers that can take the place of the integration of e, if that is no longer active.
func (ev *evaluation) renamedTo(e *model.Entry) (names []string) {
	if ev.config == nil || ev.hasIntegration(e.Key.Receiver, e.Key.Integration) {
		return nil
	}
	for name, r := range ev.config.Receivers {
		if slices.ContainsFunc(r.Integrations, func(i *notify.Integration) bool {
			return i.SendResolved() && ev.world.SameRecipient(model.DeliveryKey{Receiver: name, Integration: i.Identity()}, e)
		}) {
			names = append(names, name)
		}
	}
	return names
}
