package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/regroup"
	"tocsin/fsm/model"
)

// A receiver has Slack and a webhook, and the webhook has been broken for months. DiskFull fires at 10:00, and resolves
// at 10:10. Slack is notified of both.
//
// A group keeps a resolved alert until all its integrations are up to date. Without this rule, the group would keep and
// retry DiskFull forever (I29), and every later message to Slack would list it as resolved again (I30).
//
// So the group drops DiskFull once it has been resolved for 15 minutes (owedTTL), plus group_wait and two group
// intervals. Had the webhook got it as firing, the resolved notification would be retried for a day. Meanwhile, the
// messages to Slack omit the alert.

// resolvedRetryTTL is how long the resolved notification of a delivered alert is retried. Until it arrives, the
// receiver may show an open incident.
const resolvedRetryTTL = 24 * time.Hour

// outage is the period, on the wall clock, in which all attempts to notify an integration have failed. It may be zero.
type outage struct{ from, until time.Time }

// recordedOutage returns the outage according to a ledger entry. It lasts until the last attempt, so the time for which
// the cluster was off counts only after another failure.
func recordedOutage(e *model.Entry) outage {
	if e.Attempt == 0 {
		return outage{}
	}
	return outage{from: e.Failing.Time(), until: e.Changed.Time()}
}

// outage adds to the recorded outage what only this node knows: attempts without a quorum, and the time for which the
// message has queued behind other sends to a hung integration.
func (d *delivery) outage(known *model.Entry, now time.Time) outage {
	o := recordedOutage(known)
	since := d.failingSince()
	if since.IsZero() {
		return o
	}
	if o.from.IsZero() {
		o.from = now.Add(-time.Since(since))
	}
	o.until = now
	return o
}

// givesUp reports whether the outage justifies dropping a without a resolved notification to the receiver of e. The
// alert must have resolved more than owedTTL ago.
func (o outage) givesUp(e *model.Entry, a *alert.Alert) bool {
	if o.from.IsZero() {
		return false
	}
	wasDelivered := e.Must.Has(a.Hash) || e.Doubt.Delivered.Has(a.Hash) || beganBeforeMessage(a, e) && !e.Late().Has(a.Hash)
	if !wasDelivered {
		return true
	}
	return o.until.Sub(model.MaxTime(o.from, resolutionKnownAt(a))) >= resolvedRetryTTL
}

// beganBeforeMessage reports whether a began before the last message of e. A message that omits a muted alert removes
// it from e.Must, the alerts known as firing. Only its start then shows that it was delivered.
func beganBeforeMessage(a *alert.Alert, e *model.Entry) bool {
	return model.MillisOf(alert.Time(a.StartsAt)) <= e.Stamp
}

// resolutionKnownAt returns when a resolved alert timed out, or when it was posted as resolved.
func resolutionKnownAt(a *alert.Alert) time.Time {
	end, _ := a.ExpiresAt()
	return model.MaxTime(end, alert.Time(a.UpdatedAt))
}

// resolvedBefore reports whether the alert was known to be resolved before the given time.
func resolvedBefore(a *alert.Alert, at time.Time) bool {
	return a.Resolved(at) && resolutionKnownAt(a).Before(at)
}

// oldResolved returns a view of the group's alerts that resolved more than owedTTL and two ticks ago, or nil.
func (g *group) oldResolved() *view {
	m := g.run.newMuter(g.route, g.opts.Now())
	m.dryRun = true
	cutoff := m.asOf.Add(-owedTTL - g.route.GroupWait - 2*g.route.GroupInterval)
	old := slices.DeleteFunc(g.records(), func(r *alert.Record) bool { return !resolvedBefore(r.Load(), cutoff) })
	if len(old) == 0 {
		return nil
	}
	return g.newView(old, time.Now(), m)
}

// dropOldResolved drops those alerts of oldResolved for which every integration is up to date or has given up. That
// also keeps a node that was off from bringing back old alerts.
func (g *group) dropOldResolved() {
	if g.isHidden() { // see givesUpClosing
		return
	}
	v := g.oldResolved()
	if v == nil {
		return
	}
	old := v.resolved.Union(v.resolvedMuted)
	var awaited model.AlertSet
	givenUp := make([]model.AlertSet, len(g.deliveries))
	for i, d := range g.deliveries {
		known := d.knownBeforeRenotifying(v)
		open := old.Intersect(regroup.Notified(&known)).Minus(d.finishedResolved())
		o := d.outage(&known, v.now)
		for _, h := range open {
			if o.givesUp(&known, v.find(h).alert) {
				givenUp[i] = append(givenUp[i], h)
			}
		}
		awaited = awaited.Union(open.Minus(givenUp[i]))
	}
	for i, d := range g.deliveries {
		d.reportGivenUp(len(givenUp[i].Minus(awaited)))
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	for _, h := range old.Minus(awaited) {
		if s := v.find(h); v.canDrop(s, v.now) && g.members[h] == s.record {
			g.drop(s, v.now)
		}
	}
}

// finishedResolved returns the resolved alerts that the group would have dropped after its last tick, had this been its
// only delivery. The ledger may still list them, for example if they resolved while muted.
func (d *delivery) finishedResolved() model.AlertSet {
	g := d.group
	g.mu.Lock()
	defer g.mu.Unlock()
	v := g.view
	if v == nil || d.concluded.Load() < v.seq || d.retained.Load() == v.seq {
		return nil
	}
	return v.resolved.Union(v.resolvedMuted)
}

// givesUpClosing is like dropOldResolved, but for a closer, which only resolves the incident that a route edit has left
// behind. It reports whether all alerts of the entry are given up. The caller must hold Dispatcher.applyMu.
func (run *configRun) givesUpClosing(e *model.Entry, records []*alert.Record) bool {
	cutoff := run.opts.Now().Add(-owedTTL)
	for _, r := range records {
		if a := r.Load(); !resolvedBefore(a, cutoff) || !recordedOutage(e).givesUp(e, a) {
			return false
		}
	}
	if g := run.closers[e.Key]; g != nil {
		g.closer.reportGivenUp(len(records))
	}
	return true
}

// reportGivenUp counts and logs the alerts whose resolved notification the integration wants, but will not get.
func (r *recipient) reportGivenUp(alerts int) {
	if alerts == 0 || !r.integration.SendResolved() {
		return
	}
	r.dispatcher.metrics.givenUp.Add(float64(alerts))
	r.opts.Logger.Warn("Giving up on resolved alerts because the integration keeps failing",
		"receiver", r.key.Receiver, "integration", r.key.Integration, "group_key", r.group.key, "alerts", alerts)
}

// withoutReportedResolutions omits the alerts that had already resolved at the receiver's last message, unless the
// receiver may still know them as firing. The group keeps such alerts only because another integration fails, or
// because a message about other alerts does (rule_late_alerts.go). A view also has them if a new alert has caused its
// tick while the group's resolved notification was in flight.
func (r *recipient) withoutReportedResolutions(v *view, s due.Situation, base *model.Entry) due.Situation {
	overlapsEnd := len(s.Firing) > 0 && len(base.Must) == 0 && model.MillisOf(v.now) <= base.Stamp
	mayHaveReported := len(r.group.deliveries) > 1 || len(v.leftOut(base)) > 0 || overlapsEnd
	if !s.SendResolved || !mayHaveReported {
		return s
	}
	var reported model.AlertSet
	for _, h := range s.Resolved.Minus(base.Must).Minus(base.Maybe) {
		if resolvedBefore(v.find(h).alert, base.Tick().Time()) {
			reported = append(reported, h)
		}
	}
	s.Resolved = s.Resolved.Minus(reported)
	return s
}

// withoutRegroupedResolutions omits the resolved alerts that only a reload or a restart has put into the group, unless
// the receiver may know them. The store keeps resolved alerts for a while, and longer if a peer is missing. An alert
// that resolved before the last edit may never have had this receiver. An alert that resolved a whole group interval
// before the reload or restart was handled by an earlier tick, and may have been muted then.
func (r *recipient) withoutRegroupedResolutions(v *view, s due.Situation, base *model.Entry) due.Situation {
	var omitted model.AlertSet
	hadTick := r.run.began.Add(-r.group.route.GroupWait - r.group.route.GroupInterval)
	for _, h := range s.Resolved.Minus(base.Must).Minus(base.Maybe).Minus(base.Resolved) {
		a := v.find(h).alert
		if at, ok := a.ExpiresAt(); ok && model.MillisOf(at) < r.run.setup.EditedAt || resolvedBefore(a, hadTick) {
			omitted = append(omitted, h)
		}
	}
	s.Resolved = s.Resolved.Minus(omitted)
	return s
}
