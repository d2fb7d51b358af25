package model

// LossReason is the reason why a node dropped a posted alert, or part of one.
type LossReason string

// The reasons, which are the values of the reason label of tocsin_alerts_dropped_total.
const (
	// LossInvalid means that the alert is invalid, or that its sender may not post it.
	LossInvalid LossReason = "invalid"
	// LossRequest means that a whole request was unreadable. The request counts as one loss,
	// however many alerts it contained.
	LossRequest LossReason = "unreadable_request"
	// LossWrongPath means that a request was posted to a path that does not exist. It counts as one loss.
	LossWrongPath LossReason = "wrong_path"
	// LossAlertnameLimit and LossTeamLimit mean that too many alerts of that name or team are
	// firing.
	LossAlertnameLimit LossReason = "alertname_limit"
	LossTeamLimit      LossReason = "team_limit"
	// LossRepaired means that the alert was accepted after an invalid field was removed. It is
	// counted in a separate metric.
	LossRepaired LossReason = "repaired"
)

// Loss is a series of alerts that were dropped for the same reason, each within an hour of the
// previous one.
type Loss struct {
	Reason LossReason `json:"reason"`
	Count  int        `json:"count"`
	First  Time       `json:"first"`
	Last   Time       `json:"last"`
	// From is the address of the last sender. Example describes an alert from that sender.
	From    string `json:"from"`
	Example string `json:"example"`
}
