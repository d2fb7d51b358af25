package model

// Doubt lists the alerts for which a notification may be a duplicate, and the cause (I3). A Doubt
// is immutable.
//
// An alert can be in Entry.Maybe without being listed here. That happens if the last notification
// merely omitted the alert, or if an attempt failed before transmitting anything.
type Doubt struct {
	// Cause applies to the most recently added alerts. It is CauseNone if Alerts is empty.
	Cause  Cause    `cbor:"1,keyasint,omitempty"`
	Alerts AlertSet `cbor:"2,keyasint,omitempty"`
	// Resolved is the subset of Alerts that may last have been notified as resolved. The others were only attempted
	// as firing, so a retry may still notify them as firing after they resolve (I17).
	Resolved AlertSet `cbor:"3,keyasint,omitempty"`
	// Delivered is the subset of Alerts that the receiver certainly knew as firing, until their resolved notification
	// failed. They stay here if they fire again.
	Delivered AlertSet `cbor:"4,keyasint,omitempty"`
}

// With returns a copy of d that also lists the given alerts, with c as the cause. They may have been
// notified as either firing or resolved. A rejection does not replace an earlier cause, because it
// does not remove that doubt.
func (d Doubt) With(c Cause, alerts AlertSet) Doubt {
	if len(alerts) == 0 {
		return d
	}
	if c == CauseRejected && len(d.Alerts) > 0 {
		c = d.Cause
	}
	return Doubt{Cause: c, Alerts: d.Alerts.Union(alerts), Resolved: d.Resolved.Union(alerts), Delivered: d.Delivered}
}

// WithAttempt is like With, but for the alerts of one notification, whose states are known.
func (d Doubt) WithAttempt(c Cause, firing, resolved AlertSet) Doubt {
	next := d.With(c, firing.Union(resolved))
	next.Resolved = d.Resolved.Union(resolved).Minus(firing)
	return next
}

// Without returns a copy of d without the given alerts. Call it once a notification about them has been delivered.
func (d Doubt) Without(notified ...AlertSet) Doubt {
	for _, s := range notified {
		if len(d.Alerts) > 0 {
			d.Alerts = d.Alerts.Minus(s)
			d.Resolved = d.Resolved.Minus(s)
			d.Delivered = d.Delivered.Minus(s)
		}
	}
	if len(d.Alerts) == 0 {
		return Doubt{}
	}
	return d
}

// About returns the reason why a notification about the given alerts may be a duplicate, or CauseNone.
func (d Doubt) About(alerts AlertSet) Cause {
	if !alerts.Intersects(d.Alerts) {
		return CauseNone
	}
	return d.Cause
}

// Cause is the reason why a notification may be a duplicate.
type Cause uint8

// The causes.
const (
	CauseNone Cause = iota
	// CauseFailed means that an attempt failed after part of the request had been transmitted.
	CauseFailed
	// CauseExpired means that the sender's claim expired before it reported an outcome.
	CauseExpired
	// CausePartition means that nodes sent without a quorum, unaware of each other.
	CausePartition
	// CauseRestored means that the ledger was restored from a backup.
	CauseRestored
	// CauseRejected means that the receiver responded with an error, so a duplicate is unlikely.
	CauseRejected
)

// String describes c, and returns "" for CauseNone.
func (c Cause) String() string {
	switch c {
	case CauseNone:
		return ""
	case CauseFailed:
		return "an earlier attempt failed, but may have arrived"
	case CauseExpired:
		return "an earlier sender did not report the outcome"
	case CausePartition:
		return "nodes sent without a quorum, unaware of each other"
	case CauseRestored:
		return "notifications sent since the restored backup are unknown"
	case CauseRejected:
		return "the receiver rejected an earlier attempt"
	default:
		return "unknown"
	}
}
