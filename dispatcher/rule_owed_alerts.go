package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/fsm/model"
)

// DiskFull fires at 10:00, while PagerDuty is down, and resolves at 10:03. PagerDuty is back at 10:08.
//
// Without this rule, the tick at 10:05 would find only a resolved alert, and nobody would be paged for it (I1).
//
// So an alert that resolves before its firing notification is delivered is owed to that integration. Later ticks still
// send it as firing, and the tick after the delivery sends it as resolved.

// owedTTL is how long an alert can be owed after it has resolved. Without a limit, a long outage would end in a flood
// of pages for problems that are over.
const owedTTL = 15 * time.Minute

// findOwed sets v.owed. It must be called before v is offered to the deliveries.
//
// The ledger has the attempts of all nodes, even from before a restart, and the alerts that the last message left out
// (rule_late_alerts.go). Only the delivery knows of a message that has had no attempt yet, because it waits for a
// back-off, a permit to send or the quorum.
func (v *view) findOwed() {
	g := v.group
	if len(v.resolved) == 0 || g.isHidden() {
		return
	}
	v.owed = make(map[model.DeliveryKey]model.AlertSet)
	for _, d := range g.deliveries {
		known := d.knownBeforeRenotifying(v)
		undelivered := d.unsentAlerts().Union(v.attempted(&known)).Union(v.leftOut(&known))
		if owed := v.stillOwed(undelivered, &known); len(owed) > 0 {
			v.owed[d.key] = owed
		}
	}
}

// unsentAlerts returns the firing alerts of the view that the delivery is still working on, even if a reload has
// discarded that view. It returns nil while a rate limit holds the message, or while this node leaves the sending to
// other nodes and cannot see the result.
func (d *delivery) unsentAlerts() model.AlertSet {
	d.mu.Lock()
	v := d.view
	d.mu.Unlock()
	switch {
	case v == nil && d.group.rebuilt && d.concluded.Load() == 0:
		return d.run.previous.unsent[d.key]
	case v == nil, d.limited.Load(), d.dispatcher.DefersToPeers():
		return nil
	default:
		return v.firing.Minus(v.kept).Union(v.owed[d.key])
	}
}

// attempted returns the resolved alerts that some node has tried to notify as firing, so far without success. The
// ledger lists such alerts in Maybe, because the receiver may have got them, or in the claim of a send in flight.
func (v *view) attempted(known *model.Entry) (alerts model.AlertSet) {
	tried := known.Doubt.Alerts.Intersect(known.Maybe) // Doubt alone may list an alert whose resolution needed no message
	if known.Attempt > 0 {
		tried = known.Maybe // Doubt omits the attempts that could not connect
	}
	for _, h := range v.resolved.Intersect(tried).Minus(known.Doubt.Resolved) {
		if v.beganAfterMessage(h, known) {
			alerts = append(alerts, h)
		}
	}
	if known.Claim != nil {
		alerts = alerts.Union(known.Claim.Firing)
	}
	return alerts
}

// stillOwed returns those of the alerts that have resolved within owedTTL, are neither muted nor acknowledged, and are
// unknown to the receiver. An alert that resolved under a silence is not owed, even after the silence has expired.
func (v *view) stillOwed(alerts model.AlertSet, known *model.Entry) (owed model.AlertSet) {
	leftOut := v.leftOut(known)
	for _, h := range alerts.Intersect(v.resolved).Minus(known.Must) {
		a := v.find(h).alert
		end, _ := a.ExpiresAt()
		isHandled := v.IsAcked(h) || v.group.opts.Silences.Ended(a, end, v.now)
		if lastSeen := model.MaxTime(alert.Time(a.EndsAt), known.Changed.Time()); lastSeen.Before(end) {
			end = lastSeen // a restart has extended the alert, perhaps by a weekend
		}
		if v.group.opts.Now().Sub(end) < owedTTL && !isHandled && (leftOut.Has(h) || !v.mayKnowResolution(h, known)) {
			owed = append(owed, h)
		}
	}
	return owed
}

// owedToAny returns the alerts that were owed to any of the group's integrations at the tick.
func (v *view) owedToAny() (all model.AlertSet) {
	for _, alerts := range v.owed {
		all = all.Union(alerts)
	}
	return all
}

// withOwed is the filter that notifies owed alerts as firing. A fallback receiver and a rotation's on-call member take
// the place of other receivers, so they also get the alerts that are owed to those.
func (r *recipient) withOwed(v *view, s due.Situation, base *model.Entry) due.Situation {
	if v.owed == nil {
		return s
	}
	alerts := v.owed[r.key]
	if r.stage != nil && (r.stage.IsFallback() || r.isFirstLine(v)) {
		alerts = v.owedToAny()
	}
	owed := v.stillOwed(alerts.Union(v.leftOut(base)), base)
	if r.stage != nil && v.escalationGroup().Gate(r.stage, base, s.Firing.Union(owed)).Closed {
		owed = nil
	}
	// Once a node has delivered these alerts, their resolved notification waits for the next tick.
	// Otherwise the next node would send it at once, and cancel the page.
	var delivered model.AlertSet
	if s.SendResolved && base.Stamp >= model.MillisOf(v.now) {
		delivered = alerts.Intersect(base.Must).Intersect(v.resolved)
	}
	return s.WithFiring(owed.Union(delivered))
}

// notifiedWhileOwed returns the alerts that a receiver without send_resolved got only because they were owed, once they
// are owed to no integration. The ledger must record them as resolved. Otherwise their next firing would count as
// notified, or a node with an older view would send them again.
func (v *view) notifiedWhileOwed(s due.Situation, base *model.Entry) (alerts model.AlertSet) {
	if s.SendResolved {
		return nil
	}
	for _, h := range base.Must.Intersect(s.Resolved).Minus(v.owedToAny()) {
		// The view may be old, and the message may have had a later firing.
		if v.find(h).record.Load().Resolved(base.Tick().Time()) {
			alerts = append(alerts, h)
		}
	}
	return alerts
}

// isOvertaken reports whether the receiver's last message is newer than the view: either the message is from a later
// tick, or it was delayed until an alert that the view has as resolved had fired again.
func (v *view) isOvertaken(base *model.Entry) bool {
	tick := model.MillisOf(v.now)
	hadNextFiring := func(h model.AlertHash) bool {
		start := model.MillisOf(alert.Time(v.find(h).record.Load().StartsAt))
		return tick < start && start < base.Stamp
	}
	return base.Tick() > tick || slices.ContainsFunc(base.Must.Intersect(v.resolved), hadNextFiring)
}
