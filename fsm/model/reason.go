package model

// Reason is the reason why a notification is due. The names follow Alertmanager.
type Reason uint8

// The reasons.
const (
	ReasonNone Reason = iota
	ReasonFirst
	ReasonNewAlerts
	ReasonAllResolved
	ReasonSomeResolved
	ReasonRepeat
	// ReasonDoubt is specific to Tocsin: an earlier notification about these alerts may not have
	// arrived, so it is sent again.
	ReasonDoubt
	// ReasonAckEnded and ReasonUnmuted apply to a receiver that escalates. It is notified again
	// when the group needs an acknowledgement again, and the escalation timer restarts.
	ReasonAckEnded
	ReasonUnmuted
	// ReasonEscalatedAgain is a further escalation or fallback to a receiver that already knows the
	// alerts.
	ReasonEscalatedAgain
	// ReasonRetry appears only in the history: the receiver rejected the previous attempt.
	ReasonRetry
	// ReasonHandover is the start of a shift for a member of a rotation who already knows the alerts.
	ReasonHandover
	// ReasonRequested is a repeat that a [Resend] has brought forward.
	ReasonRequested
)

// String returns the text that templates and the webhook's notification_reason field show.
func (r Reason) String() string {
	switch r {
	case ReasonFirst:
		return "first notification"
	case ReasonNewAlerts:
		return "new alerts added"
	case ReasonAllResolved:
		return "all alerts resolved"
	case ReasonSomeResolved:
		return "some alerts resolved"
	case ReasonRepeat:
		return "repeat interval elapsed"
	case ReasonDoubt:
		return "delivery in doubt"
	case ReasonAckEnded:
		return "acknowledgement ended"
	case ReasonUnmuted:
		return "no longer muted"
	case ReasonEscalatedAgain:
		return "escalated again"
	case ReasonRetry:
		return "retry"
	case ReasonHandover:
		return "shift began"
	case ReasonRequested:
		return "sent again on request"
	default:
		return "none"
	}
}
