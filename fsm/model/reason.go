package model

// Reason is the reason why a notification is due. The names follow Alertmanager.
type Reason uint8

// The reasons, in the order in which they are checked.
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
	default:
		return "none"
	}
}
