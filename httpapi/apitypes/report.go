package apitypes

import "tocsin/fsm/model"

// Report is the response of GET /report. It summarizes the time from Since to Until.
//
// A run is one group, from its first alert until its last alert ended. Groups with the same
// alerts count as one. An incident is a run for which a notification was attempted, and that was
// critical, went to a rotation or escalated.
type Report struct {
	Since model.Time `json:"since"`
	Until model.Time `json:"until"`
	// CompleteFrom is set if the history does not go back to Since. Earlier notifications may be missing.
	CompleteFrom model.Time `json:"complete_from,omitzero"`
	// Filter and Receiver repeat those of the request. Undecided counts the runs that are left out because
	// their records lack a label of Filter.
	Filter    []string `json:"filter,omitempty"`
	Receiver  string   `json:"receiver,omitempty"`
	Undecided int      `json:"undecided,omitempty"`
	// URL opens the period in the web UI.
	URL string `json:"url,omitempty"`
	// Partner names the partner cluster, if there is one. The report lacks the notifications that the
	// partner sent, and so the incidents that only the partner notified.
	Partner string `json:"partner,omitempty"`
	// Shadow is set if the node is a shadow, which has sent none of the notifications.
	Shadow bool `json:"shadow,omitempty"`
	// Groups counts the groups that fired.
	Groups int `json:"groups"`
	// Notifications counts the notifications of firing alerts. A notification that went to several
	// integrations of a receiver counts once.
	Notifications int             `json:"notifications"`
	Incidents     ReportIncidents `json:"incidents"`
	// IncidentList is nil unless it was requested. It is never cut.
	IncidentList []ReportIncident `json:"incident_list,omitzero"`
	// Firing lists the runs that have not ended, most urgent first. Past lists the incidents that
	// have ended, oldest first. Other lists the remaining runs, noisiest first.
	Firing ReportSection `json:"firing"`
	Past   ReportSection `json:"past"`
	Other  ReportSection `json:"other"`
	// Notes lists the notes on the runs, oldest first. MoreNotes counts the older ones that are not listed.
	Notes     []Note `json:"notes,omitempty"`
	MoreNotes int    `json:"more_notes,omitempty"`
	// Events lists configuration changes, quorum losses and outages of integrations, oldest first.
	// MoreEvents counts the older ones that are not listed.
	Events     []ReportEvent `json:"events"`
	MoreEvents int           `json:"more_events,omitempty"`
	// Rotations is sorted by name.
	Rotations []ReportRotation `json:"rotations,omitempty"`
	// Noisiest lists the rules with the most notifications.
	Noisiest []ReportRule `json:"noisiest"`
	// Silences lists the silences that are active at Until, ordered by expiry. MoreSilences counts
	// those that are not listed.
	Silences     []ReportSilence `json:"silences"`
	MoreSilences int             `json:"more_silences,omitempty"`
	// Maintenance lists the silences that start within a week from now, whatever the period, ordered
	// by start. MoreMaintenance counts those that are not listed.
	Maintenance     []ReportSilence `json:"maintenance,omitempty"`
	MoreMaintenance int             `json:"more_maintenance,omitempty"`
}

// ReportIncidents counts the incidents whose first notification was attempted in the period.
type ReportIncidents struct {
	Total int `json:"total"`
	// AtNight counts the incidents that began to notify between 22:00 and 07:00.
	AtNight      int `json:"at_night"`
	Acknowledged int `json:"acknowledged"`
	Escalated    int `json:"escalated"`
	// Failed counts the incidents with at least one failed notification.
	Failed int `json:"failed"`
	// MedianAckMillis and SlowestAckMillis measure from the first attempt to notify until the first
	// acknowledgement.
	MedianAckMillis  int64 `json:"median_ack_ms"`
	SlowestAckMillis int64 `json:"slowest_ack_ms"`
}

// ReportIncident is a run that overlaps the period, and for which a notification was attempted.
type ReportIncident struct {
	// Group is the group's ID. Labels holds the labels that its alerts are known to share.
	Group  string            `json:"group"`
	Labels map[string]string `json:"labels"`
	// Receivers lists those that accepted a notification, in order. NotifiedAt is when the first did.
	Receivers  []string   `json:"receivers"`
	StartedAt  model.Time `json:"started_at"`
	NotifiedAt model.Time `json:"notified_at,omitzero"`
	// AckedAt and AckedBy describe the acknowledgement that stopped the notifications. Unanswered is set
	// instead if each acknowledgement was ended by a user, or followed by a repeat or an escalation.
	AckedAt    model.Time `json:"acked_at,omitzero"`
	AckedBy    string     `json:"acked_by,omitempty"`
	Unanswered bool       `json:"unanswered,omitempty"`
	// EndedAt is zero if the run still fires. If EndUnknown is set, the real end may be later.
	EndedAt    model.Time `json:"ended_at,omitzero"`
	EndUnknown bool       `json:"end_unknown,omitempty"`
	Escalated  bool       `json:"escalated"`
	// Urgent is set if the run was critical, went to a rotation or escalated. ReportIncidents counts only those.
	Urgent bool `json:"urgent"`
}

// ReportSection is a list of runs.
type ReportSection struct {
	// Runs counts all runs of the section, and Unlisted those that no entry covers.
	Runs     int           `json:"runs"`
	Unlisted int           `json:"unlisted,omitempty"`
	Entries  []ReportEntry `json:"entries"`
}

// ReportEntry describes one run, or several runs of one rule.
type ReportEntry struct {
	// Group is the group's ID. It is empty if the runs belong to several groups.
	Group    string   `json:"group,omitempty"`
	Rule     string   `json:"rule"`
	Severity string   `json:"severity"`
	Title    string   `json:"title"`
	Where    []string `json:"where,omitempty"`
	Runs     int      `json:"runs"`
	Groups   int      `json:"groups"`
	// Start is the earliest start. End is the latest end, and zero for runs that still fire. If
	// EndUnknown is set, the real end may be later.
	Start      model.Time `json:"start"`
	End        model.Time `json:"end,omitzero"`
	EndUnknown bool       `json:"end_unknown,omitempty"`
	// Notifications counts the notifications in the period.
	Notifications int `json:"notifications"`
	// AcknowledgedBy lists who stopped each run's notifications with an acknowledgement, without duplicates.
	AcknowledgedBy []string `json:"acknowledged_by,omitempty"`
	// EscalatedTo lists the receivers that the runs were escalated to.
	EscalatedTo []string `json:"escalated_to,omitempty"`
	// Outcome says who acted or who was notified, and Detail what else happened. Both are for people
	// to read. Comment is that of the acknowledgement or silence.
	Outcome string `json:"outcome"`
	Detail  string `json:"detail,omitempty"`
	Comment string `json:"comment,omitempty"`
	// NeedsAttention is set for an incident that fires unacknowledged, or that reached no one.
	NeedsAttention bool `json:"needs_attention,omitempty"`
}

// The kinds of ReportEvent.
const (
	EventVersion    = "version"
	EventQuorumLoss = "quorum_loss"
	EventRecovery   = "recovery"
	EventOutage     = "outage"
)

// ReportEvent is a configuration change, a quorum loss, a recovery, or an outage of an integration.
type ReportEvent struct {
	Kind string     `json:"kind"`
	At   model.Time `json:"at"`
	// Until is zero for a version and a recovery. If brief outages share the event, it is the end of the last.
	Until   model.Time `json:"until,omitzero"`
	Version uint64     `json:"version,omitempty"`
	Text    string     `json:"text"`
}

// ReportRotation says who was on call for a rotation, and how often each member was notified.
type ReportRotation struct {
	Name string `json:"name"`
	// Shifts is sorted oldest first, and cut to the period. It omits times that are not on record.
	Shifts []ReportShift `json:"shifts,omitempty"`
	// Members lists the members who were notified while on call, sorted by name.
	Members []ReportMember `json:"members,omitempty"`
}

// ReportShift is a period in which one member was on call.
type ReportShift struct {
	Member string     `json:"member"`
	From   model.Time `json:"from"`
	Until  model.Time `json:"until"`
}

// ReportMember counts the notifications of firing alerts that a member got while on call. AtNight
// counts those between 22:00 and 07:00.
type ReportMember struct {
	Name          string `json:"name"`
	Notifications int    `json:"notifications"`
	AtNight       int    `json:"at_night"`
}

// ReportRule counts the notifications, groups and runs of one alerting rule.
type ReportRule struct {
	Rule          string `json:"rule"`
	Notifications int    `json:"notifications"`
	Groups        int    `json:"groups"`
	Runs          int    `json:"runs"`
}

// ReportSilence summarizes a silence.
type ReportSilence struct {
	ID        string     `json:"id"`
	Matchers  string     `json:"matchers"`
	CreatedBy string     `json:"created_by"`
	Comment   string     `json:"comment"`
	StartsAt  model.Time `json:"starts_at"`
	EndsAt    model.Time `json:"ends_at"`
}
