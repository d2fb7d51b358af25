package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/fsm/model"
)

// A service identifies an incident by the group key. Ledger keys are more specific: they also contain the
// receiver, the integration, and a number that tells identical routes apart. So several deliveries can
// share one incident, although each knows only some of its alerts. If one of them resolves the incident
// early, the others do not open it again until their next repeat. That can happen with routes that have equal
// matchers, such as a day route and a night route, with the stages of a group, and with closers.
//
// Resolving it late is worse, because only a message that opens an incident pages somebody, and a muted or
// rerouted alert may fire for months. So the wait depends on what Alertmanager would do (I32):
//
//   - An ordinary end, which Alertmanager sends too, never waits.
//   - An extra end, which only Tocsin sends, waits while another delivery uses the incident.
//   - A resent end is an extra end that Alertmanager may send after all. It does not wait for muted or
//     rerouted alerts.
//
// While an end waits, the group retains the resolved alerts and tries again at each tick.

// resendTTL is how long Prometheus resends a resolved alert.
const resendTTL = 15 * time.Minute

// incidentUse says which alerts need an incident. A greater value holds back more ends.
type incidentUse int

const (
	notUsed incidentUse = iota
	// usedByMutedOrRerouted means that all those alerts are muted or rerouted.
	usedByMutedOrRerouted
	// usedByActiveAlerts means that at least one is neither.
	usedByActiveAlerts
)

// withoutSharedResolution is the filter that postpones an extra end while another delivery uses the incident.
func (r *recipient) withoutSharedResolution(v *view, s due.Situation, base *model.Entry) due.Situation {
	resolves := len(s.Firing) == 0 && due.NeedsUpdate(base, s) == model.ReasonAllResolved
	if !resolves || !r.isExtraResolution(v, s, base) {
		return s
	}
	minUse := usedByMutedOrRerouted
	if r.hasResentResolution(v, s) {
		minUse = usedByActiveAlerts
	}
	for _, other := range r.othersWithIncident(v) {
		if other.incidentUse(v) >= minUse {
			return s.WithPostponedResolutions()
		}
	}
	return s
}

// isExtraResolution reports whether the resolved notification of s may close an incident, and is one that
// Alertmanager would not send without a resend.
func (r *recipient) isExtraResolution(v *view, s due.Situation, base *model.Entry) bool {
	if r.group.closer != nil {
		return r.integration.SendResolved()
	}
	if !r.isFirstLine(v) {
		// By default this excludes a webhook, because one URL may reach another person for each stage.
		return r.closesIncidents()
	}
	// An alert that ended while it was muted has left Must, so its end stays extra when its muting ends.
	lastFiring := base.Must.Union(base.Doubt.Delivered)
	return r.resolvesMuted() && !s.Resolved.Minus(v.resolvedMuted).Intersects(lastFiring)
}

// hasResentResolution reports whether s has an end that is no longer muted, and that Prometheus still resends.
func (r *recipient) hasResentResolution(v *view, s due.Situation) bool {
	if r.group.closer != nil || !r.isFirstLine(v) {
		return false // Alertmanager has no such delivery
	}
	posted := s.Resolved.Minus(v.resolvedMuted).Minus(v.timedOut) // a timeout is never resent
	return slices.ContainsFunc(posted, func(h model.AlertHash) bool {
		return !v.find(h).alert.Resolved(v.now.Add(-resendTTL))
	})
}

// othersWithIncident returns the other deliveries that have the group key of r, and may have its service.
// For a stage it omits the closers, because their rerouted alerts would swallow every later escalation.
func (r *recipient) othersWithIncident(v *view) (others []*delivery) {
	groups := r.group.routedGroupsWithKey()
	if r.group.closer != nil || r.isFirstLine(v) {
		groups = append(groups, r.group.closersWithKey()...)
	}
	for _, g := range groups {
		for _, d := range g.deliveries {
			if d.key != r.key && r.mayShareService(d.key) {
				others = append(others, d)
			}
		}
	}
	return others
}

// mayShareService reports whether the delivery with the other key may lead to the same service as r.
func (r *recipient) mayShareService(other model.DeliveryKey) bool {
	return MayShareService(r.key.Integration, other.Integration, r.run.addressOf(r.key).Service, r.run.addressOf(other).Service)
}

// MayShareService reports whether the integrations with these identities and services may lead to the same service.
func MayShareService(ownIdentity, theirIdentity string, own, theirs config.Service) bool {
	if own == nil || theirs == nil { // a closer's integration may no longer be configured
		return config.SameDestination(ownIdentity, theirIdentity)
	}
	return own.MayEqual(theirs)
}

// incidentUse returns how the delivery uses its incident. The incident is needed for a firing alert that the
// delivery has notified or is about to notify, and for an end that it has yet to record. closing is the view
// of the delivery that would resolve the incident.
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
	// An integration that cannot connect never records the end, and must not keep the incident open (I30).
	o := d.outage(known, g.opts.Now())
	return o.until.Sub(model.MaxTime(o.from, resolutionKnownAt(a))) < g.route.GroupInterval
}

// resolvedByTwin returns the notified firing alerts whose incident was resolved before the tick, by another route
// with the same key and receiver. An ordinary end never waits, so they must open it again, as in Alertmanager.
func (r *recipient) resolvedByTwin(v *view, base *model.Entry) model.AlertSet {
	g := r.group
	if g.continuesKey || !r.closesIncidents() || !r.isFirstLine(v) {
		return nil
	}
	for _, key := range g.route.TwinKeys(g.labels) {
		e := r.dispatcher.sending.Known(r.keyUnder(key))
		if len(e.Must) == 0 && base.Stamp < e.Stamp && e.Stamp < model.MillisOf(v.now) {
			return base.Must.Intersect(v.firing)
		}
	}
	return nil
}

// omittedBySibling returns the notified firing alerts that were muted when another route resolved the shared incident.
// That route would notify them again after the muting, but it may be off duty by then.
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

// routedGroupsWithKey returns the groups of the running routes that have the group key of g.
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

// closersWithKey returns the closers that have the group key of g. The caller must not modify the slice.
func (g *group) closersWithKey() []*group {
	if all := g.run.closersByGroupKey.Load(); all != nil {
		return (*all)[g.key]
	}
	return nil
}
