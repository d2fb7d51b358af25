package dispatcher

import (
	"slices"

	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm/model"
)

// A resend is a repeat that a user has asked for with `tocsin resend`. The request is in the ledger entry, where
// due.NeedsUpdate finds it, so it passes the same filters as any repeat. It is sent only on a claim, so it needs a
// quorum.

// TickNow flushes the groups of the keys at once. All nodes call it for each resend, so their ticks stay in step.
func (d *Dispatcher) TickNow(keys []model.DeliveryKey) {
	if run := d.current.Load(); run != nil && len(keys) > 0 {
		for _, g := range run.listGroups() {
			if slices.ContainsFunc(g.deliveries, func(to *delivery) bool { return slices.Contains(keys, to.key) }) {
				g.tickIn(0)
			}
		}
	}
}

// ResendTarget is an integration that a resend would notify, unless Refusal is set.
type ResendTarget struct {
	// Checked is the integration's ledger entry as ResendTargets saw it, and Current returns the latest one.
	Checked model.Entry
	Current func() model.Entry
	// Refusal says why the integration can get no repeat now and, after a semicolon, what to do.
	Refusal string
	// IsLimited reports whether the message waits for the rate limit.
	IsLimited func() bool
}

// ResendTargets returns the integrations to which the given alerts of v would be resent: those of the route's receiver,
// of its member on call, and of the escalation levels that still get repeats. If receiver is set, it returns only those
// of that receiver or rotation.
func (d *Dispatcher) ResendTargets(v *GroupView, alerts model.AlertSet, receiver string) (all []ResendTarget) {
	t := d.readTimers(v)
	firing := t.view.firing.Intersect(alerts)
	isNamed := func(name string) bool { return receiver == "" || receiver == name }
	for _, to := range v.group.deliveries {
		target := ResendTarget{Checked: to.knownEntry(), Current: to.knownEntry, IsLimited: to.limited.Load}
		base := to.knowledge(t.view, target.Checked, t.reach)
		s, isNotified := to.situationToDecide(t.view, &base, t.reach), firing.Intersects(base.Must)
		isSelected := isNamed(v.Receiver)
		if !to.isFirstLine(t.view) {
			isSelected = isNotified && !s.Acked && slices.ContainsFunc(to.stage.Triggers, func(x escalation.Trigger) bool { return isNamed(x.Rotation) })
		}
		switch {
		case !isSelected && receiver != to.key.Receiver:
			continue
		case to.forwards() || to.partnerSendsFirst() && !d.HasTakenOver():
			target.Refusal = "it is forwarded, or left to the partner; resend it in the other cluster"
		case len(firing) == 0:
			target.Refusal = "it is silenced, inhibited or muted; end that first: `tocsin why` shows the cause"
		case t.view.allAcked(firing):
			target.Refusal = "it is acknowledged; end that first with `tocsin ack end`"
		case !isNotified:
			target.Refusal = "it has not been notified yet; `tocsin why` shows when it will be, or what fails"
		case s.Acked:
			target.Refusal = "this receiver gets no more repeats of it; name no receiver to reach those that do"
		case s.OnlyRestored || s.OnlyTimedOut:
			target.Refusal = "its source has not posted it lately; try again in a minute"
		}
		all = append(all, target)
	}
	return all
}
