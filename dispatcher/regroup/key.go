package regroup

import (
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// ChooseKey returns the ledger key that the group must use now, given all its integrations. That is normally its
// route's own key. It is a former key if the group's alerts were notified only there, and the group can continue it.
func (g *Group) ChooseKey(integrations []Integration) string {
	c := g.newKeyChoice(integrations)
	if c.members.Intersects(c.notifiedUnder(c.ownKey)) || c.hasAbandonedIncident() {
		return c.ownKey
	}
	if g.ContinuesKey && c.canContinue(g.Key) {
		return g.Key
	}
	for _, key := range g.FormerKeys {
		if key != c.ownKey && c.canContinue(key) && !c.wasResolvedElsewhere(key) {
			return key
		}
	}
	return c.ownKey
}

// WasNotifiedUnder reports whether one of the integrations may know one of the group's alerts under a ledger key.
func (g *Group) WasNotifiedUnder(key string, integrations []Integration) bool {
	c := g.newKeyChoice(integrations)
	return c.members.Intersects(c.notifiedUnder(key))
}

// keyChoice is the input of ChooseKey. All integrations of a group use the same ledger key.
type keyChoice struct {
	*Group
	integrations []Integration
	ownKey       string
	members      model.AlertSet
}

func (g *Group) newKeyChoice(integrations []Integration) *keyChoice {
	return &keyChoice{g, integrations, g.Route.LedgerKey(g.Labels), g.Firing.Union(g.Resolved).Union(g.Muted)}
}

// canContinue reports whether the group may take over a former key. Some of its alerts must have been notified under
// the key, and no other group may want it, because two groups can't share an entry (I2).
func (c *keyChoice) canContinue(key string) bool {
	notified := c.notifiedUnder(key)
	return c.members.Intersects(notified) && !c.needsOwnIncident(key, notified) && !c.isSplit(notified) && !c.belongsToRoute(key)
}

// needsOwnIncident reports whether the open incident under a former key would swallow a page. That is so if the
// notified alerts are all muted, and a new one fires: Alertmanager would open an incident for it under the new key.
// It is also so if an integration has used the own key since, because the former entry is then out of date.
func (c *keyChoice) needsOwnIncident(key string, notified model.AlertSet) bool {
	if !slices.ContainsFunc(c.integrations, func(i Integration) bool { return i.MayKeepIncidents }) {
		return false
	}
	isOutdated := slices.ContainsFunc(c.integrations, func(i Integration) bool {
		former, own := c.entry(key, i), c.entry(c.ownKey, i)
		return former.IsOpen() && 0 < former.Stamp && former.Stamp < own.Stamp && own.Address() != ""
	})
	return isOutdated || len(c.Firing) > 0 && !notified.Intersects(c.Firing) && !notified.Intersects(c.Resolved)
}

// isSplit reports whether one of the alerts now reaches the group's audience on another route.
func (c *keyChoice) isSplit(alerts model.AlertSet) bool {
	audience := Audience{c.Route.Receiver, c.Labels.Hash()}
	return slices.ContainsFunc(alerts, func(h model.AlertHash) bool {
		a := c.Alert(h)
		return a != nil && slices.ContainsFunc(c.RoutesTo(audience, a), func(r *route.Route) bool { return r != c.Route })
	})
}

// belongsToRoute reports whether another route still sends to the key's incident, and needs it: either that route
// has a group, or the incident is resolved, so that the route's next alert must be the one to open it again.
func (c *keyChoice) belongsToRoute(key string) bool {
	return slices.ContainsFunc(c.Routes.WithGroupKey(route.GroupKeyOf(key), c.Labels), func(r *route.Route) bool {
		return r != c.Route && r.Receiver == c.Route.Receiver && (c.HasGroup(r, c.Labels) || c.wouldReopen(key))
	})
}

// wouldReopen reports whether an integration's incident under a ledger key was resolved while one of the group's
// alerts was left out, as a muted one is. Other integrations, such as an escalation's, may still have an open incident.
func (c *keyChoice) wouldReopen(key string) bool {
	return slices.ContainsFunc(c.integrations, func(i Integration) bool {
		e := c.entry(key, i)
		mayBeOpen := len(e.Must) > 0 || len(e.Doubt.Alerts) > 0 || e.Claim != nil
		return !mayBeOpen && c.members.Intersects(e.Maybe)
	})
}

// wasResolvedElsewhere reports whether a former key lists one of the group's alerts as firing, although a later
// message under another former key has resolved it. Under the first key, its next firing would count as notified.
func (c *keyChoice) wasResolvedElsewhere(key string) bool {
	return slices.ContainsFunc(c.integrations, func(i Integration) bool {
		e := c.entry(key, i)
		return slices.ContainsFunc(c.FormerKeys, func(other string) bool {
			later := c.entry(other, i)
			return e.Stamp < later.Stamp && c.members.Intersects(e.Must.Intersect(later.Resolved))
		})
	})
}

// hasAbandonedIncident reports whether an incident under the group's own key is still open for alerts that now go
// elsewhere. It would swallow the group's next page, unless the group joins it now and later resolves it, as in
// Alertmanager.
func (c *keyChoice) hasAbandonedIncident() bool {
	for key, h := range c.Rerouted(route.GroupKeyOf(c.ownKey)) {
		sharesService := func(i Integration) bool { return i.MayKeepIncidents && c.MayShareService(i.Key, key) }
		if !c.members.Has(h) && slices.ContainsFunc(c.integrations, sharesService) {
			return true
		}
	}
	return false
}

// notifiedUnder returns the alerts that any of the integrations may know as firing under a ledger key.
func (c *keyChoice) notifiedUnder(key string) (all model.AlertSet) {
	members := func(model.AlertSet) (alerts []*alert.Alert) {
		for _, h := range c.members {
			alerts = append(alerts, c.Member(h))
		}
		return alerts
	}
	for _, i := range c.integrations {
		all = all.Union(Notified(new(WithoutImported(c.entry(key, i), members))))
	}
	return all
}

func (c *keyChoice) entry(key string, i Integration) model.Entry { return c.Known(i.Key.Under(key)) }
