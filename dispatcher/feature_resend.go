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
	// Role says why another receiver than the route's is notified, as in "escalation".
	Role string
	// Refusal is nil if the integration can get a repeat now.
	Refusal *ResendRefusal
	// IsLimited reports whether the message waits for the rate limit.
	IsLimited func() bool
}

// ResendRefusal says why an integration can get no repeat now.
type ResendRefusal struct {
	// Cause names no command, so that the web UI can show it.
	Cause string
	// Hint is the next step on the command line.
	Hint string
}

var (
	refusalForwarded = &ResendRefusal{"it is forwarded to another cluster, which notifies", "resend it there"}
	refusalPartner   = &ResendRefusal{"it is left to the partner cluster", "resend it there"}
	refusalMuted     = &ResendRefusal{"it is silenced, inhibited or muted", "end that first: `tocsin why` shows the cause"}
	refusalAcked     = &ResendRefusal{"it is acknowledged", "end that first with `tocsin ack end`"}
	refusalFailing   = &ResendRefusal{"its notification has failed, and Tocsin keeps trying", "`tocsin why` shows the error"}
	refusalTooEarly  = &ResendRefusal{"it has not been notified yet", "`tocsin why` shows when it will be"}
	refusalNoRepeats = &ResendRefusal{"this receiver gets no more repeats of it", "name no receiver to reach those that do"}
	refusalOutdated  = &ResendRefusal{"its source has not posted it lately", "try again in a minute"}
)

// ResendTargets returns the integrations to which the given alerts of v would be resent: those of the route's receiver,
// of its member on call, and of the escalation levels that still get repeats. If receiver is set, it returns only those
// of that receiver or rotation.
func (d *Dispatcher) ResendTargets(v *GroupView, alerts model.AlertSet, receiver string) (all []ResendTarget) {
	t := d.readTimers(v)
	firing := t.view.firing.Intersect(alerts)
	isNamed := func(name string) bool { return receiver == "" || receiver == name }
	hasNamedRotation := func(x escalation.Trigger) bool { return isNamed(x.Rotation) }
	for _, to := range v.group.deliveries {
		target := ResendTarget{Checked: to.knownEntry(), Current: to.knownEntry, Role: to.role(t.view), IsLimited: to.limited.Load}
		base := to.knowledge(t.view, target.Checked, t.reach)
		s := to.situationToDecide(t.view, &base, t.reach)
		isNotified := firing.Intersects(base.Must)
		isSelected := isNamed(v.Receiver)
		if !to.isFirstLine(t.view) {
			isSelected = isNotified && !s.Acked && slices.ContainsFunc(to.stage.Triggers, hasNamedRotation)
		}
		switch {
		case !isSelected && receiver != to.key.Receiver:
			continue
		case to.forwards():
			target.Refusal = refusalForwarded
		case to.partnerSendsFirst() && !d.HasTakenOver():
			target.Refusal = refusalPartner
		case len(firing) == 0:
			target.Refusal = refusalMuted
		case t.view.allAcked(firing):
			target.Refusal = refusalAcked
		case !isNotified && target.Checked.Attempt > 0:
			target.Refusal = refusalFailing
		case !isNotified:
			target.Refusal = refusalTooEarly
		case s.Acked:
			target.Refusal = refusalNoRepeats
		case s.OnlyRestored || s.OnlyTimedOut:
			target.Refusal = refusalOutdated
		}
		all = append(all, target)
	}
	return all
}

// role returns the Role of a ResendTarget.
func (r *recipient) role(v *view) string {
	switch {
	case r.stage == nil:
		return ""
	case r.isFirstLine(v):
		return "on call"
	case r.stage.IsFallback():
		return "fallback"
	default:
		return "escalation"
	}
}
