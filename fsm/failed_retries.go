package fsm

import (
	"cmp"

	"tocsin/fsm/model"
)

// maxRetryGap is the longest pause within one entry of retries: 30 minutes. After a longer one, such as
// a silence, it is unknown whether the receiver failed meanwhile. All releases must use the same value.
const maxRetryGap = model.Millis(30 * 60 * 1000)

// addFailure adds a failed attempt to the history, and returns its Seq. previousSeq is
// [model.Entry].LastFailure.
//
// A dead receiver is retried thousands of times a day for each group. So only the first attempt gets an
// entry of its own, and all retries share a second one, which moves to the end of the history.
func (s *stage) addFailure(d model.Delivery, previousSeq uint64) uint64 {
	previous, err := s.tx.Delivery(previousSeq)
	s.recordErr(err)
	switch {
	case previous == nil || !isRetryOf(previous, &d):
		d.RetriedSince = 0
	case !previous.IsRetries():
		d.RetriedSince = d.At
	default:
		d.RetriedSince = previous.RetriedSince
		d.At = max(d.At, previous.RetriedSince) // the senders' clocks may differ
		d.Tries = max(1, d.Tries) + max(1, previous.Tries)
		d.Subject = cmp.Or(d.Subject, previous.Subject)
		s.deleteDelivery(previous.Seq)
	}
	s.addDelivery(d)
	return s.v.historySeq
}

// isRetryOf reports whether d continues the failures in previous. The node, the error and some of the
// alerts may differ. The start and the end of an incident are never retries, because reports count them.
func isRetryOf(previous, d *model.Delivery) bool {
	allAlertsAreNew := d.Subject != nil && previous.FirstAt() < d.Subject.Start && d.Subject.Start <= d.At
	sameState := (d.Firing > 0) == (previous.Firing > 0) && (d.Ended > 0) == (previous.Ended > 0)
	return !allAlertsAreNew && sameState && d.Rotation == previous.Rotation && d.At-previous.At <= maxRetryGap
}
