package model

// LossReason is why a node dropped a posted alert, or a part of it.
type LossReason string

// The reasons. They are the values of the label reason in tocsin_alerts_dropped_total.
const (
	// LossInvalid: the alert is invalid, or the sender may not post it.
	LossInvalid LossReason = "invalid"
	// LossRequest: a whole request was unreadable. It counts as one, whatever it contained.
	LossRequest LossReason = "unreadable_request"
	// LossAlertnameLimit and LossTeamLimit: too many alerts of the name or team are firing.
	LossAlertnameLimit LossReason = "alertname_limit"
	LossTeamLimit      LossReason = "team_limit"
	// LossRepaired: the alert was taken without an invalid field. It has a metric of its own.
	LossRepaired LossReason = "repaired"
	// LossTeamOverflow: the alert was taken, but into an overflow group, because its team has too
	// many groups. It has a metric of its own.
	LossTeamOverflow LossReason = "team_overflow"
)

// Loss is a series of dropped alerts with the same reason, each within an hour of the last.
type Loss struct {
	Reason LossReason `json:"reason"`
	Count  int        `json:"count"`
	First  Time       `json:"first"`
	Last   Time       `json:"last"`
	// From is the address of the last sender, and Example describes its alert.
	From    string `json:"from"`
	Example string `json:"example"`
}
