package model

import "cmp"

// maxRetryGap is the longest pause within one entry of retries: 30 minutes. After a longer one, such as
// a silence, it is unknown whether the receiver failed meanwhile. All releases must use the same value.
const maxRetryGap = Millis(30 * 60 * 1000)

// Follow makes the failed attempt d the history entry that follows previous, and reports whether it replaces
// that. previous is the last failure of the same key since its last delivery, or nil.
//
// A dead receiver is retried thousands of times a day for each group. So only the first attempt gets an
// entry of its own, and all retries share a second one, which moves to the end of the history.
func (d *Delivery) Follow(previous *Delivery) (replaces bool) {
	switch {
	case previous == nil || !d.isRetryOf(previous):
		d.RetriedSince = 0
	case !previous.IsRetries():
		d.RetriedSince = d.At
	default:
		d.RetriedSince = previous.RetriedSince
		d.At = max(d.At, previous.RetriedSince) // the senders' clocks may differ
		d.Tries = max(1, d.Tries) + max(1, previous.Tries)
		d.Subject = cmp.Or(d.Subject, previous.Subject)
		return true
	}
	return false
}

// isRetryOf reports whether d continues the failures in previous. The node, the error and some of the
// alerts may differ. The start and the end of an incident are never retries, because reports count them.
func (d *Delivery) isRetryOf(previous *Delivery) bool {
	allAlertsAreNew := d.Subject != nil && previous.FirstAt() < d.Subject.Start && d.Subject.Start <= d.At
	sameState := (d.Firing > 0) == (previous.Firing > 0) && (d.Ended > 0) == (previous.Ended > 0)
	return !allAlertsAreNew && sameState && d.Rotation == previous.Rotation && d.At-previous.At <= maxRetryGap
}
