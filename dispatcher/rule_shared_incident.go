package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/fsm/model"
)

// A day route and a night route have equal matchers and the same PagerDuty key. PagerDuty identifies an incident by the
// group key, so they share one. DiskFull fires by day, and HighLatency joins its group at night. Then DiskFull
// resolves. The day route is muted by now, and has notified only DiskFull.
//
// Without this rule, the day route would resolve the incident (rule_resolve_muted.go) while HighLatency fires, and the
// night route might not open it again until its next repeat. Escalations, fallbacks and closers (which resolve the
// incidents that a route edit has left behind) can share an incident in the same way.
//
// So the day route's resolved notification waits while another delivery uses the incident, and the group tries again
// at each tick. Waiting has a price: only a message that opens an incident pages somebody, and a muted or rerouted
// alert may fire for months. So a resolved notification that Alertmanager would also send never waits (I32). The
// others are called extra.

// repostTTL is how long Prometheus reposts a resolved alert.
const repostTTL = 15 * time.Minute

// incidentUse says which of a delivery's alerts need its incident to stay open. The values are in rising order of need.
type incidentUse int

const (
	notUsed incidentUse = iota
	usedByMutedOrRerouted
	// usedByActiveAlerts means that at least one of the alerts is neither muted nor rerouted.
	usedByActiveAlerts
)

// withoutSharedResolution postpones an extra resolved notification while another delivery uses the incident. If
// Alertmanager might send it after all (hasRepostedResolution), it does not wait for muted or rerouted alerts.
func (r *recipient) withoutSharedResolution(v *view, s due.Situation, base *model.Entry) due.Situation {
	resolves := len(s.Firing) == 0 && due.NeedsUpdate(base, s) == model.ReasonAllResolved
	if !resolves || !r.isExtraResolution(v, s, base) {
		return s
	}
	minUse := usedByMutedOrRerouted
	if r.hasRepostedResolution(v, s) {
		minUse = usedByActiveAlerts
	}
	for _, other := range r.othersWithIncident(v) {
		if other.incidentUse(v) >= minUse {
			return s.WithPostponedResolutions()
		}
	}
	return s
}

// isExtraResolution reports whether the resolved notification of s may close an incident, and Alertmanager would not
// send it unless Prometheus reposts the alert. Only the first line (the route's receiver, or its on-call member) has a
// counterpart in Alertmanager.
func (r *recipient) isExtraResolution(v *view, s due.Situation, base *model.Entry) bool {
	if r.group.closer != nil {
		return r.integration.SendResolved()
	}
	if !r.isFirstLine(v) {
		// By default this excludes a webhook, because one URL may reach another person at each escalation.
		return r.closesIncidents()
	}
	// Must lists the alerts that the receiver certainly knows as firing. An alert that resolved while muted has left
	// it, so its notification is still extra after the muting.
	lastFiring := base.Must.Union(base.Doubt.Delivered)
	return r.resolvesMuted() && !s.Resolved.Minus(v.resolvedMuted).Intersects(lastFiring)
}

// hasRepostedResolution reports whether s has a resolved alert that is no longer muted, and that Prometheus still
// reposts. Such a repost would make Alertmanager notify it.
func (r *recipient) hasRepostedResolution(v *view, s due.Situation) bool {
	if r.group.closer != nil || !r.isFirstLine(v) {
		return false // Alertmanager has no such delivery
	}
	posted := s.Resolved.Minus(v.resolvedMuted).Minus(v.timedOut) // a timeout is never reposted
	return slices.ContainsFunc(posted, func(h model.AlertHash) bool {
		return !v.find(h).alert.Resolved(v.now.Add(-repostTTL))
	})
}

// othersWithIncident returns the other deliveries that have the group key of r, and may lead to the same service. An
// escalation or a fallback ignores the closers: their rerouted alerts would keep the incident open, so that later
// escalations would page nobody.
func (r *recipient) othersWithIncident(v *view) (others []*delivery) {
	groups := r.group.routedGroupsWithKey()
	if r.group.closer != nil || r.isFirstLine(v) {
		groups = append(groups, r.run.closersWithKey(r.group.key)...)
	}
	for _, g := range groups {
		for _, d := range g.deliveries {
			if d.key != r.key && r.run.world.MayShareService(r.key, d.key) {
				others = append(others, d)
			}
		}
	}
	return others
}

// incidentUse returns how the delivery uses its incident. It needs the incident for a firing alert that it has notified
// or is about to notify, and for a resolved alert that its ledger entry still lists as firing. closing is the view of
// the delivery that would resolve the incident.
func (d *delivery) incidentUse(closing *view) incidentUse {
	g := d.group
	known := g.withoutImported(d.knownEntry())
	m := g.run.newMuter(g.route, g.opts.Now())
	m.dryRun = true
	isFirstLine := g.shiftsAt(m.now).IsFirstLine(d.stage)
	isCutOff := d.dispatcher.liveness.isCutOff(d.dispatcher.sending.Mode(), time.Now())

	use := notUsed
	for _, rec := range g.records() {
		a := rec.Load()
		reason, _ := m.check(a)
		isMuted := reason != due.NotMuted
		isDue := !isMuted && (isFirstLine || wasOmitted(a, &known))
		mayFire := !a.Resolved(m.now) || isCutOff && !isResolvedBySource(a, m.now)
		firesInIncident := mayFire && (isDue || mayBeNotified(a, &known))
		isUnrecorded := a.Resolved(m.now) && d.hasUnrecordedResolution(a, &known, closing)
		if !firesInIncident && !isUnrecorded {
			continue
		}
		if !isMuted && g.closer == nil {
			return usedByActiveAlerts
		}
		use = usedByMutedOrRerouted
	}
	return use
}

// wasOmitted reports whether a was notified, and then left out of a message. It needs no incident while it
// is muted, because it is notified again afterwards.
func wasOmitted(a *alert.Alert, known *model.Entry) bool {
	return known.Maybe.Has(a.Hash) && beganBeforeMessage(a, known)
}

// mayBeNotified reports whether a may have been firing in the last message that reached the receiver.
func mayBeNotified(a *alert.Alert, known *model.Entry) bool {
	isInDoubt := known.Doubt.Alerts.Has(a.Hash) && known.Doubt.Cause != model.CauseRejected
	return isKnownAsFiring(a, known) || isInDoubt
}

// isKnownAsFiring reports whether a was firing in the last message, or is in the one being sent.
func isKnownAsFiring(a *alert.Alert, known *model.Entry) bool {
	return known.Must.Has(a.Hash) || known.Claim != nil && known.Claim.Firing.Has(a.Hash)
}

// hasUnrecordedResolution reports whether the delivery still knows the resolved alert a as firing. If a fired again
// before the delivery's next tick, no notification would open the incident again.
func (d *delivery) hasUnrecordedResolution(a *alert.Alert, known *model.Entry, closing *view) bool {
	g := d.group
	if g.closer != nil || !isKnownAsFiring(a, known) {
		return false
	}
	if seen := closing.find(a.Hash); g == closing.group && seen != nil && seen.resolved {
		return false // the same tick records it
	}
	// An integration that cannot connect never records the resolution, and must not keep the incident open (I30).
	o := d.outage(known, g.opts.Now())
	return o.until.Sub(model.MaxTime(o.from, resolutionKnownAt(a))) < g.route.GroupInterval
}

// resolvedByTwin returns the notified firing alerts whose incident a twin (another route with the same key and
// receiver) has resolved before the tick. As in Alertmanager, the twin doesn't wait for them, so they must be notified
// again to reopen the incident.
func (r *recipient) resolvedByTwin(v *view, base *model.Entry) model.AlertSet {
	g := r.group
	if g.continuesKey || !r.closesIncidents() || !r.isFirstLine(v) {
		return nil
	}
	for _, key := range g.route.TwinKeys(g.labels) {
		e := r.dispatcher.sending.Known(r.key.Under(key))
		if len(e.Must) == 0 && base.Stamp < e.Stamp && e.Stamp < model.MillisOf(v.now) {
			return base.Must.Intersect(v.firing)
		}
	}
	return nil
}

// omittedBySibling returns the notified firing alerts that were muted when another route resolved the shared incident.
// That route would notify them again after the muting, but its time intervals may mute it by then.
func (r *recipient) omittedBySibling(v *view, base *model.Entry) (alerts model.AlertSet) {
	if !r.group.route.SharesKey() || len(v.firing) == 0 || !r.closesIncidents() || !r.isFirstLine(v) {
		return nil
	}
	for _, other := range r.othersWithIncident(v) {
		e := other.knownEntry()
		hasResolved := other.integration.SendResolved() && len(e.Must) == 0 && base.Stamp < e.Stamp && e.Stamp < model.MillisOf(v.now)
		if hasResolved && other.group != r.group {
			alerts = alerts.Union(e.Maybe.Intersect(base.Must).Intersect(v.firing))
		}
	}
	return alerts
}

// routedGroupsWithKey returns the groups of the configured routes that have the group key of g.
func (g *group) routedGroupsWithKey() []*group {
	run := g.run
	routes := run.setup.Routes.WithGroupKey(g.key, g.labels)
	run.mu.RLock()
	defer run.mu.RUnlock()
	all := slices.Clone(run.continuing[g.key])
	for _, rt := range routes {
		if routed := run.groups[groupID{rt.Idx, g.id.labels}]; routed != nil && !routed.continuesKey {
			all = append(all, routed)
		}
	}
	return all
}

// closersWithKey returns the closers that have a group key. The caller must not modify the slice.
func (run *configRun) closersWithKey(groupKey string) []*group {
	if all := run.closersByGroupKey.Load(); all != nil {
		return (*all)[groupKey]
	}
	return nil
}
