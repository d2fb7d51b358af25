package dispatcher

import (
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Inherit returns e with inherited alerts added to Must. formerEntry is another entry of the same
// Audience. An alert is inherited if it is in formerEntry.Must, but is no longer routed to that
// entry's group.
func Inherit(e model.Entry, formerEntry *model.Entry, routes *route.Tree, alerts []*alert.Alert) model.Entry {
	var inherited []model.AlertHash
	for _, a := range alerts {
		h := a.Hash
		// If an alert started after the last notification, it has resolved and fired again since.
		// The receiver does not know this occurrence.
		notified := formerEntry.Must.Has(h) && model.MillisOf(alert.Time(a.StartsAt)) <= formerEntry.Stamp
		if !notified {
			continue
		}
		recorded := e.Must.Has(h) || e.Maybe.Has(h) || e.Resolved.Has(h)
		if !recorded && HasLeft(routes, a.Labels, formerEntry.Key) {
			inherited = append(inherited, h)
		}
	}
	if len(inherited) > 0 && len(e.Must) == 0 {
		e.Stamp = formerEntry.Stamp
		e.Opened = formerEntry.Opened
		e.Data = escalation.WithTimerData(e.Data, formerEntry.Data)
		e.TimerStart = max(e.TimerStart, formerEntry.TimerStart)
	}
	e.Must = e.Must.Union(model.NewAlertSet(inherited...))
	return e
}

// NeedsNewIncident reports whether the alerts that a group inherits from formerEntry must be notified under its own
// key. At an incident service they would otherwise rely on an incident that other alerts can resolve. An entry
// without an address is from a release that didn't do so, and an upgrade must page no one.
func NeedsNewIncident(formerEntry *model.Entry, closesIncidents bool) bool {
	return closesIncidents && formerEntry.Address() != ""
}

// revealed returns the firing alerts that a webhook's limit has kept out of the last message under a former key, if an
// edit has since parted them from other alerts. There may be room for them now.
func (r *recipient) revealed(v *view, former *model.Entry) model.AlertSet {
	if former.Tick() >= r.run.setup.EditedAt || former.Must.SubsetOf(v.firing) {
		return nil
	}
	return notify.Unlisted(former.Data, former.Must).Intersect(v.firing)
}

// withInherited returns base plus what the receiver knows about v's alerts under former keys. The firing alerts
// in resend are inherited only for their escalation timer, and must be notified under the group's own key.
func (r *recipient) withInherited(v *view, base model.Entry) (_ model.Entry, resend model.AlertSet) {
	g := r.group
	for _, key := range g.formerKeys(v.allAlerts) {
		if key == g.ledgerKey || r.forwards() {
			continue
		}
		formerEntry := g.dispatcher.sending.Known(r.keyUnder(key))
		// Collect the alerts that are already resolved under the former key, or that the closer of
		// that key will resolve.
		ended := formerEntry.Resolved
		if r.closesIncidents() {
			ended = ended.Union(formerEntry.Must)
		}
		ended = ended.Intersect(v.resolved).Minus(base.Must).Minus(base.Maybe)
		base.Resolved = base.Resolved.Union(ended)
		var alerts []*alert.Alert
		for _, h := range formerEntry.Must.Intersect(v.firing.Union(v.resolved)) {
			alerts = append(alerts, v.find(h).alert)
		}
		own := base.Must
		base = Inherit(base, &formerEntry, g.run.setup.Routes, alerts)
		if NeedsNewIncident(&formerEntry, r.closesIncidents()) || r.isReaddressed(&formerEntry) {
			resend = resend.Union(base.Must.Minus(own).Intersect(v.firing))
		}
		resend = resend.Union(r.revealed(v, &formerEntry).Intersect(base.Must.Minus(own)))
		if r.stage != nil && r.isFirstLine(v) {
			// An alert that the former group has omitted needs a new incident. If it is acknowledged,
			// the member on call gets it only as an alert that they may know (see escalation.Gate).
			base.Maybe = base.Maybe.Union(formerEntry.Maybe.Intersect(v.firing).Minus(base.Must))
		}
	}
	return r.withEndsOfReplaced(v, base), resend
}
