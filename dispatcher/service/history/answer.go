package history

import (
	"slices"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// Whether a run was answered depends only on its acknowledgements and deliveries, which are replicated. What
// a node has seen of single alerts must not matter, or the result would differ between nodes and after a restart.

// ackDelay allows for the time that an acknowledgement takes to reach a node that is about to send.
const ackDelay model.Millis = 5000

// findAnswer returns the result for Run.Answer. The events must be sorted.
func (b *builder) findAnswer(r *Run, acks []*model.Ack) *model.Ack {
	withdrawn := make(map[ackAction]bool)
	for _, e := range r.Events {
		if e.Kind == AckEnded && !e.Partly && e.Ack.EndedBy != "" {
			withdrawn[actionOf(e.Ack)] = true
		}
	}
	var lastReminder model.Millis
	for i := range r.Events {
		if e := &r.Events[i]; isReminder(e) && !b.missedAck(e.Delivery, acks) {
			lastReminder = max(lastReminder, firstBegan(e.Delivery))
		}
	}
	for _, e := range r.Events {
		if e.Kind == Acknowledged && e.Ack.At >= lastReminder && !withdrawn[actionOf(e.Ack)] {
			return e.Ack
		}
	}
	return nil
}

// isReminder reports whether e is a notification that an acknowledgement of all its alerts would have
// stopped. It need not have arrived.
func isReminder(e *Event) bool {
	d := e.Delivery
	if d == nil || d.Firing == 0 || notify.IsForward(d.Key.Integration) {
		return false
	}
	escalates := d.Escalation != nil && !d.Escalation.Fallback && d.Escalation.Since != 0
	repeats := d.Reason == model.ReasonRepeat || d.Reason == model.ReasonRequested || d.Reason == model.ReasonAckEnded
	return escalates || e.Kind == Escalated || repeats
}

// missedAck reports whether a reminder went out only because its sender did not know an acknowledgement yet.
func (b *builder) missedAck(d *model.Delivery, acks []*model.Ack) bool {
	mayBeUnknown := func(a *model.Ack) bool {
		return b.cover(a).contains(began(d)) && (d.Degraded || began(d)-a.At < ackDelay)
	}
	return slices.ContainsFunc(acks, mayBeUnknown) && !b.exceedsAcks(d, acks)
}

// firstBegan returns when the first attempt that d stands for began.
func firstBegan(d *model.Delivery) model.Millis { return min(d.FirstAt(), began(d)) }

// wasPartlyAcked reports whether the records show an unacknowledged alert beside an acknowledged one, after
// the last acknowledgement.
func (b *builder) wasPartlyAcked(r *Run, acks []*model.Ack) bool {
	last := acks[0].At
	if r.Answer != nil && slices.ContainsFunc(r.Events, func(e Event) bool { return e.Partly && e.Ack.Until >= last }) {
		return true
	}
	for e := range r.notificationsDuring(interval{last + 1, forever}) {
		if b.showsUnacked(e, acks) {
			return true
		}
	}
	return false
}

// IsUnanswered reports whether the run was acknowledged, but has no Answer.
func (r *Run) IsUnanswered() bool { return r.Answer == nil && r.First(Acknowledged) != nil }

// jointAnswer returns the Answer of parallel runs. The notifications have stopped once those of all runs have.
func jointAnswer(runs []*Run) (answer *model.Ack) {
	for _, r := range runs {
		if r.IsUnanswered() {
			return nil
		}
		if answer == nil || r.Answer != nil && r.Answer.At > answer.At {
			answer = r.Answer
		}
	}
	return answer
}

// Holder returns the newest acknowledgement that is in effect for a firing alert, or nil.
func (r *Run) Holder(now time.Time) *model.Ack {
	for _, e := range slices.Backward(r.Events) {
		if e.Kind == Acknowledged && e.Ack.IsActive(model.MillisOf(now)) && e.Ack.Alerts.Intersects(r.firingHashes) {
			return e.Ack
		}
	}
	return nil
}
