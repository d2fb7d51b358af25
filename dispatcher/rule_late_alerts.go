package dispatcher

import (
	"context"
	"slices"

	"tocsin/dispatcher/due"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// DiskFull fires at 10:00, and the webhook rejects every message that contains it. It resolves at 10:03, and is now
// late: it has resolved before its first delivery. Tocsin still tries to send it as firing (it is owed; see
// rule_owed_alerts.go), and then as resolved. At 10:07, HighLatency fires in the same group.
//
// Without this rule, HighLatency would be rejected together with DiskFull, although Alertmanager would have dropped
// DiskFull and delivered HighLatency (I1).
//
// So if a message is also due without its late alerts, it has a reduced message that omits them. That is sent if the
// full message fails (sender/reduced_message.go), or at once if the late alerts change its recipients. In an
// outage both fail, so the group stays in one message. After a reduced message, the ledger lists the omitted alerts
// (model.Entry.Late), and the full message is due again. The late alerts are never sent alone, because receivers take a
// message as the state of the whole group.

// split describes a decision's late alerts, and the message without them. It is zero if there are none.
type split struct {
	late model.AlertSet
	// onceMuted lists the alerts that count as late only because they were muted. The ledger doesn't list them.
	onceMuted model.AlertSet
	// reduced is the situation without the late alerts, or nil if no message is due without them.
	reduced *due.Situation
	// isReduced is set if the decision is about the reduced message instead of the full one.
	isReduced bool
}

// splitLate finds the late alerts of s, which must be the situation of dec, and what is due without them.
func (r *recipient) splitLate(v *view, dec *decision, s *due.Situation) split {
	base := &dec.Base
	// Alerts that are forwarded to another cluster don't affect each other, so none of them counts as late.
	if len(v.resolved)+len(s.Exempt) == 0 || r.group.isHidden() || r.forwards() {
		return split{}
	}
	late := v.lateAlerts(s, base)
	onceMuted := mutedResolutions(s, base, late)
	late = late.Union(onceMuted)
	if len(late) == 0 {
		return split{}
	}
	rest := *base
	rest.Maybe = base.Maybe.Minus(late) // withMutedResolutions must not wait for the late alerts
	reduced := r.filterSelected(v, r.selectAlerts(v, base, dec.reach).WithoutLate(base, late), &rest)
	switch reason := due.NeedsUpdate(base, reduced); {
	case reason == model.ReasonNone, reason == model.ReasonDoubt:
		return split{late: late, onceMuted: onceMuted}
	case !r.isSilent(reduced.Firing):
		return split{late: late, onceMuted: onceMuted, reduced: new(reduced)}
	case len(v.leftOut(base)) > 0:
		// Without send_resolved, nothing is sent, but the ledger must record the other resolved alerts, or their next
		// firing would count as notified. That clears the failed attempts, which show that the late alerts are owed. So
		// it is done only once the ledger lists the late alerts.
		return split{late: late, onceMuted: onceMuted, reduced: new(reduced), isReduced: true}
	default:
		return split{late: late, onceMuted: onceMuted}
	}
}

// mutedResolutions returns the resolved alerts of s that are or were muted, apart from the late ones. (A message that
// omits a muted alert moves it to base.Maybe, and unlike a failed attempt, not to base.Doubt.) Alertmanager may have
// dropped them too, so they are treated as late. It returns nil if s has nothing else to send.
func mutedResolutions(s *due.Situation, base *model.Entry, late model.AlertSet) model.AlertSet {
	onceMuted := s.Resolved.Intersect(base.Maybe).Minus(base.Doubt.Alerts).Union(s.Exempt).Minus(late)
	if !s.SendResolved || len(onceMuted) == 0 || s.Firing.Union(s.Resolved).SubsetOf(late.Union(onceMuted)) {
		return nil
	}
	return onceMuted
}

// lateAlerts returns the late alerts of s: those that it sends as firing although they have resolved, and those that it
// sends as resolved although their firing was not delivered in time.
func (v *view) lateAlerts(s *due.Situation, base *model.Entry) model.AlertSet {
	owed := s.Firing.Intersect(v.resolved)
	if !s.SendResolved {
		return owed
	}
	return owed.Union(v.neverDelivered(s.Resolved, base))
}

// neverDelivered returns those of the resolved alerts that the receiver did not accept while they fired. In the ledger
// entry, Must lists what it has accepted as firing, Maybe what it may know, and Doubt the alerts of failed attempts.
func (v *view) neverDelivered(resolved model.AlertSet, known *model.Entry) model.AlertSet {
	attempted := known.Doubt.Alerts.Intersect(resolved).Minus(known.Doubt.Delivered).Minus(known.Must)
	never := v.recordedLate(known).Intersect(resolved).Union(attempted.Minus(known.Doubt.Resolved))
	if known.Attempt > 0 {
		never = never.Union(slices.DeleteFunc(known.Maybe.Intersect(resolved).Minus(known.Doubt.Delivered), func(h model.AlertHash) bool {
			return !v.beganAfterMessage(h, known)
		}))
	}
	if len(never) == 0 {
		// If a message has omitted a muted alert, and the alert's resolved notification has then failed, the ledger
		// cannot tell whether its firing was delivered. Such alerts count only if there are no others.
		return attempted
	}
	return never
}

// recordedLate returns the resolved alerts that were late at the last message, and have not fired since.
func (v *view) recordedLate(known *model.Entry) model.AlertSet {
	return slices.DeleteFunc(known.Late().Intersect(v.resolved), func(h model.AlertHash) bool {
		return v.beganAfterMessage(h, known)
	})
}

// leftOut returns the late alerts that a reduced message has omitted, and that have since been neither delivered as
// firing nor attempted as resolved.
func (v *view) leftOut(known *model.Entry) model.AlertSet {
	return v.recordedLate(known).Minus(known.Must).Minus(known.Doubt.Resolved)
}

// outlivesFailure reports whether an alert of the failed attempts has since resolved, and the message of s is needed
// without it. That alert may have caused the failures, so the sender may skip the back-off.
func (sp *split) outlivesFailure(v *view, s *due.Situation, base *model.Entry) bool {
	if sp.reduced != nil {
		return true
	}
	gone := base.Maybe.Minus(v.firing).Minus(v.muted)
	return len(sp.late) == 0 && len(gone) > 0 && (!s.SendResolved || !gone.SubsetOf(s.Resolved))
}

// composeOrReduce is like compose, but also gives the sender a way to compose the reduced message. If the late alerts
// change its recipients, it puts the reduced message into out instead.
func (d *delivery) composeOrReduce(v *view, dec *decision, out *sender.Outgoing) bool {
	if len(dec.late) == 0 || dec.isReduced {
		return d.compose(v, dec, out)
	}
	blank := *out
	if isDue := d.compose(v, dec, out); !isDue || out.Silent {
		return isDue
	}
	out.BlocksNewAlert = func() bool { return d.hasNewAlert(v) }
	if dec.reduced == nil {
		return true
	}
	part := *dec
	part.Firing = dec.reduced.Firing
	part.Resolved = dec.reduced.Resolved
	part.exempt = dec.reduced.Exempt
	part.isReduced = true
	out.Reduced = &sender.ReducedMessage{Firing: part.Firing, Compose: func() *sender.Outgoing {
		if next := new(blank); d.compose(v, &part, next) && !next.Silent {
			return next
		}
		return nil
	}}
	if d.isDiverted(v, dec.reduced, out) {
		if next := out.Reduced.Compose(); next != nil {
			*out = *next
		}
	}
	return true
}

// hasNewAlert reports whether a later tick has found a firing alert that v lacks. It is safe for concurrent use.
func (d *delivery) hasNewAlert(v *view) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.view != nil && !d.view.firing.SubsetOf(v.firing)
}

// diverter is an integration in which a message's alerts can decide its recipients, as with a templated email address.
type diverter interface {
	// Diverts reports whether whole would miss a recipient of part, which has only some of its alerts.
	Diverts(ctx context.Context, whole, part *notify.Message) bool
	// MayDivert reports whether a template chooses the recipients.
	MayDivert() bool
}

var _ diverter = meteredIntegration{}

// isDiverted reports whether the full message in out would miss a recipient of the reduced message.
func (r *recipient) isDiverted(v *view, reduced *due.Situation, out *sender.Outgoing) bool {
	i, ok := r.integration.(diverter)
	alerts := slices.DeleteFunc(slices.Clone(out.Message.Alerts), func(a notify.MessageAlert) bool {
		return !reduced.Firing.Has(a.Alert.Hash) && !reduced.Resolved.Has(a.Alert.Hash)
	})
	return ok && len(alerts) > 0 && i.Diverts(r.run.ctx, out.Message, r.newMessage(v, alerts, out))
}

// recurredAfterLate returns the alerts that were notified late and have fired again since, if a template chooses the
// recipients. They need a new notification, because the late one may have gone to somebody else.
func (r *recipient) recurredAfterLate(v *view, base *model.Entry) model.AlertSet {
	recurred := slices.DeleteFunc(base.Late().Intersect(base.Must).Intersect(v.firing), func(h model.AlertHash) bool {
		return !v.beganAfterMessage(h, base)
	})
	if i, ok := r.integration.(diverter); ok && len(recurred) > 0 && i.MayDivert() {
		return recurred
	}
	return nil
}

// recordLate sets out.Late to the late alerts that need another message after this one, for the ledger to store.
func (r *recipient) recordLate(v *view, dec *decision, out *sender.Outgoing) {
	// This node may have given up an alert that other nodes still have.
	out.Late = slices.DeleteFunc(dec.Base.Late().Intersect(dec.Base.Maybe), func(h model.AlertHash) bool { return v.find(h) != nil })
	if dec.isReduced || r.integration.SendResolved() {
		out.Late = out.Late.Union(dec.late.Minus(dec.onceMuted).Minus(out.Resolved))
	}
	if dec.isReduced {
		// If an alert's resolution is omitted, the receiver still knows the alert as firing. The ledger must keep it as
		// such (in Must), or it would be owed again.
		out.Firing = out.Firing.Union(dec.late.Intersect(dec.Base.Must))
	}
}
