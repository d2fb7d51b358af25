package apitypes

import "tocsin/fsm/model"

// Report is the response of GET /report. It summarizes the time from Since to Until.
type Report struct {
	Since model.Time `json:"since"`
	Until model.Time `json:"until"`
	// Firing and Resolved count the firing and resolved notifications that were sent.
	Firing   int `json:"firing"`
	Resolved int `json:"resolved"`
	// Groups counts the groups with at least one firing notification.
	Groups int `json:"groups"`
	// Noisiest lists the groups with the most notifications.
	Noisiest []ReportGroup `json:"noisiest"`
	// Failed lists the integrations with at least one failed notification.
	Failed []ReportFailure `json:"failed"`
	// Silences lists the silences that are active at Until, ordered by expiry.
	Silences []ReportSilence `json:"silences"`
	// MoreSilences counts the active silences that are not listed.
	MoreSilences int `json:"more_silences,omitempty"`
	// Changes lists audit log entries, newest first.
	Changes []ReportChange `json:"changes"`
	// MoreChanges is set if Changes is incomplete.
	MoreChanges bool `json:"more_changes,omitempty"`
	// Truncated is set if there were too many notifications, so the oldest are not counted.
	Truncated bool `json:"truncated,omitempty"`
}

// ReportGroup counts the firing notifications of one group to one receiver.
type ReportGroup struct {
	Group    string `json:"group"`
	Receiver string `json:"receiver"`
	// Times is the number of notifications. A notification that went to several integrations counts
	// once.
	Times int        `json:"times"`
	Last  model.Time `json:"last"`
}

// ReportFailure counts the failed notifications of one integration.
type ReportFailure struct {
	Receiver    string     `json:"receiver"`
	Integration string     `json:"integration"`
	Times       int        `json:"times"`
	Last        model.Time `json:"last"`
	Error       string     `json:"error,omitempty"`
	// Works is set if a later notification succeeded.
	Works bool `json:"works"`
}

// ReportSilence summarizes an active silence.
type ReportSilence struct {
	ID        string     `json:"id"`
	Matchers  string     `json:"matchers"`
	CreatedBy string     `json:"created_by"`
	Comment   string     `json:"comment"`
	EndsAt    model.Time `json:"ends_at"`
}

// ReportChange summarizes an [AuditEntry].
type ReportChange struct {
	At      model.Time `json:"at"`
	Who     string     `json:"who"`
	Action  string     `json:"action"`
	Target  string     `json:"target,omitempty"`
	Outcome string     `json:"outcome"`
	Detail  string     `json:"detail,omitempty"`
}
