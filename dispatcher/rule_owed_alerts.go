package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/fsm/model"
)

// An alert that fires unmuted at a tick is notified as firing (I1). If it ends before that message is
// delivered, it is owed: later ticks still have it as firing for that integration, and the tick after
// the delivery reports its end.
//
// There are two records of an undelivered message. The ledger has the attempts, which outlast a restart
// and reach all nodes, and the alerts that the last message left out (rule_late_alerts.go). A delivery's own view also
// covers a message that has had no attempt yet, because it waits for a back-off, a permit or the quorum.

// owedTTL is how long after its end an alert can be owed. After a longer outage, the receiver would get
// a flood of old news.
const owedTTL = 15 * time.Minute

// findOwed sets v.owed. It must be called before v is offered to the deliveries.
func (v *view) findOwed() {
	g := v.group
	if len(v.resolved) == 0 || g.isHidden() {
		return
	}
	v.owed = make(map[model.DeliveryKey]model.AlertSet)
	for _, d := range g.deliveries {
		known := d.knownWithoutResends(v)
		undelivered := d.unsentAlerts().Union(v.attempted(&known)).Union(v.leftOut(&known))
		if owed := v.stillOwed(undelivered, &known); len(owed) > 0 {
			v.owed[d.key] = owed
		}
	}
}

// unsentAlerts returns the firing alerts of the view that the delivery has not concluded, even if a
// reload has discarded that view. It returns nil while a rate limit sheds messages, or while this node
// leaves them to others and cannot see the result.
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

// attempted returns the resolved alerts that some node has tried to notify as firing, without success so
// far.
func (v *view) attempted(known *model.Entry) (alerts model.AlertSet) {
	tried := known.Doubt.Alerts.Intersect(known.Maybe) // the doubt outlasts an end that got no message
	if known.Attempt > 0 {
		tried = known.Maybe // an attempt that could not connect causes no doubt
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

// stillOwed returns those of the alerts that have ended recently, are neither muted nor acknowledged,
// and are unknown to the receiver. A silence that has outlasted an alert counts even after its own end.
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

// withOwed is the filter that notifies owed alerts as firing. A fallback and the member on call stand in
// for other receivers, so they also get the alerts that are owed to those.
func (r *recipient) withOwed(v *view, s due.Situation, base *model.Entry) due.Situation {
	if v.owed == nil {
		return s
	}
	alerts := v.owed[r.key]
	if r.stage != nil && (r.stage.IsFallback() || r.isFirstLine(v)) {
		alerts = v.owedToAny()
	}
	owed := v.stillOwed(alerts.Union(v.leftOut(base)), base)
	if r.stage != nil && v.policy().Gate(r.stage, base, s.Firing.Union(owed)).Closed {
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

// notifiedWhileOwed returns the alerts that a receiver without send_resolved got only because they were
// owed, once they are owed to no integration. The ledger must record them as resolved. Otherwise their next
// firing would count as notified, or a node with an older view would send them again.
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

// isOvertaken reports whether the receiver's last message is newer than the view. It is from a later tick,
// or it was delayed until a resolved alert of the view had fired again.
func (v *view) isOvertaken(base *model.Entry) bool {
	tick := model.MillisOf(v.now)
	hadNextFiring := func(h model.AlertHash) bool {
		start := model.MillisOf(alert.Time(v.find(h).record.Load().StartsAt))
		return tick < start && start < base.Stamp
	}
	return base.Tick() > tick || slices.ContainsFunc(base.Must.Intersect(v.resolved), hadNextFiring)
}
