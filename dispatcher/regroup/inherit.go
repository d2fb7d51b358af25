package regroup

import (
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm/model"
)

// Inherit returns e, an integration's entry under the group's key, plus what the integration knows of the group's
// alerts under former keys. The firing alerts in renotify are inherited only so that their escalation timer keeps
// running. They must be notified again under the group's key.
func (g *Group) Inherit(to Integration, e model.Entry) (_ model.Entry, renotify model.AlertSet) {
	for _, key := range g.FormerKeys {
		if key == g.Key || notify.IsForward(to.Key.Integration) {
			continue
		}
		former := g.Known(to.Key.Under(key))

		// These alerts need no resolved notification from this group. It was sent under the former key, or the
		// dispatcher will send it there to close the incident.
		resolved := former.Resolved
		if to.ClosesIncidents {
			resolved = resolved.Union(former.Must)
		}
		e.Resolved = e.Resolved.Union(resolved.Intersect(g.Resolved).Minus(e.Must).Minus(e.Maybe))

		moved := g.movedFrom(&former, &e)
		if len(moved) > 0 && len(e.Must) == 0 { // the repeat interval and the escalation go on
			e.Stamp, e.Opened = former.Stamp, former.Opened
			e.Data = escalation.WithTimerData(e.Data, former.Data)
			e.TimerStart = max(e.TimerStart, former.TimerStart)
		}
		e.Must = e.Must.Union(moved)

		// Other alerts could resolve the former incident, so the moved ones need their own. An entry without an
		// address is from a release that opened none at any service, and its upgrade must not page for every earlier edit.
		needsNewIncident := to.MayKeepIncidents && former.Address() != ""
		if needsNewIncident || g.IsReaddressed(to.Key, &former) {
			renotify = renotify.Union(moved.Intersect(g.Firing))
		}
		renotify = renotify.Union(g.truncated(&former).Intersect(moved))

		if to.IsOnCall {
			// An alert that the former group left out needs a new incident. If it is acknowledged, the
			// member on call gets it only if it is in doubt (see escalation.Gate).
			e.Maybe = e.Maybe.Union(former.Maybe.Intersect(g.Firing).Minus(e.Must))
		}
	}
	return e, renotify
}

// movedFrom returns the group's unmuted alerts that were notified in a former entry, are no longer routed to its
// group, and that the group's own entry doesn't list.
func (g *Group) movedFrom(former, own *model.Entry) model.AlertSet {
	return slices.DeleteFunc(former.Must.Intersect(g.Firing.Union(g.Resolved)), func(h model.AlertHash) bool {
		a := g.Member(h)
		// An alert that started after the message has resolved and fired again. The receiver doesn't know that.
		isNewFiring := model.MillisOf(alert.Time(a.StartsAt)) > former.Stamp
		return isNewFiring || own.Must.Has(h) || own.Maybe.Has(h) || own.Resolved.Has(h) || !g.HasLeft(a, former.Key)
	})
}

// Renotifications returns the firing alerts that must be notified again after an edit, although e lists them as notified.
// e is the entry of key, which is one of the group's current keys.
func (g *Group) Renotifications(key model.DeliveryKey, e *model.Entry) model.AlertSet {
	switch {
	case g.IsReaddressed(key, e) && !g.OnlyTimedOut: // alerts that nobody posts must not feed a dead man's switch
		return e.Must.Intersect(g.Firing)
	case g.ContinuesKey:
		return g.truncated(e)
	default:
		return nil
	}
}

// truncated returns the firing alerts that a webhook's max_alerts kept out of the last message under a former key,
// if an edit has since separated them from other alerts of that message. There may be room for them now.
func (g *Group) truncated(former *model.Entry) model.AlertSet {
	if former.Tick() >= g.EditedAt || former.Must.SubsetOf(g.Firing) {
		return nil
	}
	return notify.Unlisted(former.Data, former.Must).Intersect(g.Firing)
}
