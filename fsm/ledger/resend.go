package ledger

import "tocsin/fsm/model"

// sameResendWindow is the time after a request in which a further one counts as the same, such as a second click
// or a colleague's. All releases must use the same value.
const sameResendWindow = model.Millis(10 * 1000)

// Resend records a user's request r to notify the group again. The request was checked against the entry at
// generation baseGen. The verdict is Unknown if the generation has changed since, because the group may have been
// notified as resolved. If an earlier request still waits, one message serves both. floor is [ClusterState].Floor.
//
// The revision stays the same, so that a request disturbs neither a claim nor the merging of overlays.
func Resend(e model.Entry, r model.Resend, baseGen, floor uint64) (model.Entry, Verdict) {
	switch {
	case e.Resend.IsWaiting():
		return e, Accepted
	case IsRepeatedResend(e.Resend, r):
		return e, Repeated
	case e.Gen != baseGen:
		return e, Unknown
	case e.Rev == 0: // after a route edit, the receiver knows the alerts from another entry
		advance(&e, floor)
		e.IdleRevs, e.NeverNotified, e.Changed = 1, true, r.At
	}
	e.Resend = &r
	return e, Accepted
}

// IsRepeatedResend reports whether r counts as a repetition of an entry's last request, which may be nil.
func IsRepeatedResend(last *model.Resend, r model.Resend) bool {
	if last == nil {
		return false
	}
	wasJustSent := last.Outcome == model.OutcomeSent && last.At <= r.At && r.At < last.At+sameResendWindow
	return last.ID == r.ID || wasJustSent
}

// finishResend gives a waiting request its outcome, if d is the message that it asked for, or if the receiver has no
// firing alert left. The request must not carry over to the group's next incident.
func finishResend(e *model.Entry, d *model.Delivery) {
	if !e.Resend.IsWaiting() {
		return
	}
	r := *e.Resend
	if d.Outcome == model.OutcomeSent && d.Resend != nil && d.Resend.ID == r.ID {
		r.Outcome = model.OutcomeSent
	} else if len(e.Must) == 0 {
		r.Outcome = model.OutcomeEnded
	}
	e.Resend = &r
}
