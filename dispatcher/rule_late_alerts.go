package dispatcher

import (
	"context"
	"slices"

	"tocsin/dispatcher/due"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// An alert that ends before its first delivery is late: first as firing, while it is owed (rule_owed_alerts.go),
// and then as resolved. Alertmanager would have dropped it, so it must cost no other alert anything (I1).
//
// The rule: a message that is also due without its late alerts, its live part, is sent without them if they
// are in its way. They are in its way if they change the recipients, which this file finds out before the send,
// or if the whole message fails, which package sender does (reduced_message.go there). Otherwise the message stays
// whole, so an outage splits none.
//
// The ledger records the alerts that were left out (model.Entry.Late). They stay owed, and the whole message is
// due again at once. It is never reduced to the late alerts, because receivers take a message as the state of
// the whole group.
//
// The end of an alert that was muted yields in the same way, because Alertmanager may have dropped that too.

// split describes the late alerts of a decision. It is zero if there are none.
type split struct {
	late model.AlertSet
	// held holds the ends that count as late only because their alerts were muted. They are not recorded.
	onceMuted model.AlertSet
	// live is the situation without them, or nil if no message is due in that.
	reduced *due.Situation
	// isReduced is set if the decision is about the live part.
	isReduced bool
}

// splitLate returns the split of s, which must be the situation of dec.
func (r *recipient) splitLate(v *view, dec *decision, s *due.Situation) split {
	base := &dec.Base
	// Forwarded alerts don't affect each other, so none of them counts.
	if len(v.resolved)+len(s.Exempt) == 0 || r.group.isHidden() || r.forwards() {
		return split{}
	}
	late := v.lateAlerts(s, base)
	onceMuted := mutedResolutions(s, base, late)
	if late = late.Union(onceMuted); len(late) == 0 {
		return split{}
	}
	rest := *base
	rest.Maybe = base.Maybe.Minus(late) // the never of muted alerts must not wait for them
	reduced := r.filterSelected(v, r.selectAlerts(v, base, dec.reach).WithoutLate(base, late), &rest)
	switch reason := due.NeedsUpdate(base, reduced); {
	case reason == model.ReasonNone, reason == model.ReasonDoubt:
		return split{late: late, onceMuted: onceMuted}
	case !r.isSilent(reduced.Firing):
		return split{late: late, onceMuted: onceMuted, reduced: new(reduced)}
	case len(v.leftOut(base)) > 0:
		// The live part only records ends, or their next firing would count as notified. That also clears the
		// ledger's failed attempts, so it is done only once the late alerts have a record of their own.
		return split{late: late, onceMuted: onceMuted, reduced: new(reduced), isReduced: true}
	default:
		return split{late: late, onceMuted: onceMuted}
	}
}

// mutedResolutions returns the other ends in s whose alerts were muted, unless s has nothing else to send.
func mutedResolutions(s *due.Situation, base *model.Entry, late model.AlertSet) model.AlertSet {
	onceMuted := s.Resolved.Intersect(base.Maybe).Minus(base.Doubt.Alerts).Union(s.Exempt).Minus(late)
	if !s.SendResolved || len(onceMuted) == 0 || s.Firing.Union(s.Resolved).SubsetOf(late.Union(onceMuted)) {
		return nil
	}
	return onceMuted
}

// lateAlerts returns the late alerts of s.
func (v *view) lateAlerts(s *due.Situation, base *model.Entry) model.AlertSet {
	owed := s.Firing.Intersect(v.resolved)
	if !s.SendResolved {
		return owed
	}
	return owed.Union(v.neverDelivered(s.Resolved, base))
}

// neverDelivered returns those of the resolved alerts that the receiver has never accepted as firing.
func (v *view) neverDelivered(resolved model.AlertSet, known *model.Entry) model.AlertSet {
	attempted := known.Doubt.Alerts.Intersect(resolved).Minus(known.Doubt.Delivered).Minus(known.Must)
	never := v.recordedLate(known).Intersect(resolved).Union(attempted.Minus(known.Doubt.Resolved))
	if known.Attempt > 0 {
		never = never.Union(slices.DeleteFunc(known.Maybe.Intersect(resolved).Minus(known.Doubt.Delivered), func(h model.AlertHash) bool {
			return !v.beganAfterMessage(h, known)
		}))
	}
	if len(never) == 0 {
		// Once a message has omitted a muted alert and its end has failed, the ledger cannot tell whether it was delivered.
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

// leftOut returns the recorded late alerts that are neither delivered as firing nor attempted as resolved.
func (v *view) leftOut(known *model.Entry) model.AlertSet {
	return v.recordedLate(known).Minus(known.Must).Minus(known.Doubt.Resolved)
}

// outlivesFailure reports whether the message of s is due without some ended alert of the failed attempts.
func (sp *split) outlivesFailure(v *view, s *due.Situation, base *model.Entry) bool {
	if sp.reduced != nil {
		return true
	}
	gone := base.Maybe.Minus(v.firing).Minus(v.muted)
	return len(sp.late) == 0 && len(gone) > 0 && (!s.SendResolved || !gone.SubsetOf(s.Resolved))
}

// composeOrReduce is compose with the rule of this file.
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
	part.Firing, part.Resolved, part.exempt, part.isReduced = dec.reduced.Firing, dec.reduced.Resolved, dec.reduced.Exempt, true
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

// hasNewAlert reports whether the delivery has been offered a firing alert that v lacks. It is safe for
// concurrent use.
func (d *delivery) hasNewAlert(v *view) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.view != nil && !d.view.firing.SubsetOf(v.firing)
}

// diverter is an integration whose recipients can depend on the alerts of a message.
type diverter interface {
	// Diverts reports whether whole would miss a recipient of part, which has only some of its alerts.
	Diverts(ctx context.Context, whole, part *notify.Message) bool
	// MayDivert reports whether a template chooses the recipients.
	MayDivert() bool
}

var _ diverter = meteredIntegration{}

// isDiverted reports whether the composed message would miss a recipient of its live part.
func (r *recipient) isDiverted(v *view, reduced *due.Situation, out *sender.Outgoing) bool {
	i, ok := r.integration.(diverter)
	alerts := slices.DeleteFunc(slices.Clone(out.Message.Alerts), func(a notify.MessageAlert) bool {
		return !reduced.Firing.Has(a.Alert.Hash) && !reduced.Resolved.Has(a.Alert.Hash)
	})
	return ok && len(alerts) > 0 && i.Diverts(r.run.ctx, out.Message, r.newMessage(v, alerts, out))
}

// recurredAfterLate returns the alerts that were notified late and have fired again since, if a template chooses
// the recipients. The late message may have gone to somebody else.
func (r *recipient) recurredAfterLate(v *view, base *model.Entry) model.AlertSet {
	recurred := slices.DeleteFunc(base.Late().Intersect(base.Must).Intersect(v.firing), func(h model.AlertHash) bool {
		return !v.beganAfterMessage(h, base)
	})
	if i, ok := r.integration.(diverter); ok && len(recurred) > 0 && i.MayDivert() {
		return recurred
	}
	return nil
}

// recordLate prepares the ledger's record of the late alerts that need another message after this one.
func (r *recipient) recordLate(v *view, dec *decision, out *sender.Outgoing) {
	// This node may have given up an alert that other nodes still have.
	out.Late = slices.DeleteFunc(dec.Base.Late().Intersect(dec.Base.Maybe), func(h model.AlertHash) bool { return v.find(h) != nil })
	if dec.isReduced || r.integration.SendResolved() {
		out.Late = out.Late.Union(dec.late.Minus(dec.onceMuted).Minus(out.Resolved))
	}
	if dec.isReduced {
		// The receiver still knows an alert whose end is left out. Outside Must, it would be owed again.
		out.Firing = out.Firing.Union(dec.late.Intersect(dec.Base.Must))
		out.IsReduced = true
	}
}
