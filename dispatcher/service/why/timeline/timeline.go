package timeline

import "tocsin/fsm/model"

// Answer explains what happened to the alerts that match a query.
type Answer struct {
	// Now is the time of the query on the node's clock.
	Now     model.Time    `json:"now"`
	Stories []Explanation `json:"stories"`
	// Shadow is set if the node is a shadow, which has sent none of the notifications.
	Shadow bool `json:"shadow,omitempty"`
	// More is the number of matching groups that are omitted from Stories.
	More int `json:"more_groups,omitempty"`
	// NoMatchHints suggests possible causes if this node knows no matching alert, in which case any
	// stories are built from the delivery history alone, or if such an alert arrives expired.
	NoMatchHints []string `json:"no_match_hints,omitempty"`
}

// Explanation is a story with its verdict.
type Explanation struct {
	Verdict Verdict `json:"verdict"`
	Story
}

// Verdict summarizes a story in one line: who was notified, or why no one is.
type Verdict struct {
	// The following five fields are displayed in order, as in "oncall: Slack. Notified 5 min ago."
	//
	// Summary is the main fact ("oncall: Slack").
	Summary string `json:"summary"`
	// Detail follows it ("notified").
	Detail string `json:"detail,omitempty"`
	// At is displayed as its distance from the current time ("5 min").
	At model.Time `json:"at,omitzero"`
	// TimeSuffix is the text that follows the time ("ago").
	TimeSuffix string `json:"time_suffix,omitempty"`
	// Note is a user's comment, such as that of a silence.
	Note string `json:"note,omitempty"`
	// Failed is set if a notification that was due has failed.
	Failed bool `json:"failed,omitempty"`
}

// Story is the timeline of a group of alerts, represented by its lead alert.
type Story struct {
	// Labels are the labels of the lead alert. More is the number of other matching alerts in the
	// group. In an Answer, it counts only those with the same State.
	Labels map[string]string `json:"labels"`
	More   int               `json:"more_alerts,omitempty"`
	// Description and Runbook are annotations of the lead alert. They are known only while it fires.
	Description string `json:"description,omitempty"`
	Runbook     string `json:"runbook,omitempty"`
	// State is firing, silenced, inhibited, muted or over.
	State    string `json:"state"`
	Receiver string `json:"receiver"`
	// Group is the key of the group in the delivery history.
	Group string `json:"group"`
	// Run selects the run of the group that the story is about, if that has ended; see history.Run.Mark.
	Run model.Millis `json:"-"`
	// Notified is set if a record shows that an integration was notified that the alert fires. If it
	// is not set, steps with AboutGroup may still have had the alert.
	Notified bool   `json:"notified"`
	Steps    []Step `json:"steps"`
}

// Step is one line of a story.
type Step struct {
	// At is when the step happened, or will happen.
	At   model.Time `json:"at"`
	Kind Kind       `json:"kind"`
	// Text describes the step, with matchers in backticks. Until is the time at which the described
	// state will end, if known.
	Text  string     `json:"text"`
	Until model.Time `json:"until,omitzero"`
	// Condition is a clause that completes the sentence of an upcoming step, after its time. An
	// example is "if the alert still fires".
	Condition string `json:"condition,omitempty"`
	// Note adds detail to Text.
	Note string `json:"note,omitempty"`
	// The next three fields are set only for the steps that they apply to. Silence is the ID of a
	// silence. By holds the labels of an inhibiting alert. Delivery is the sequence number of a
	// notification in the history.
	Silence  string            `json:"silence,omitempty"`
	By       map[string]string `json:"by,omitempty"`
	Delivery uint64            `json:"delivery,omitempty"`
	// NoteID is set in a step of the kind Noted.
	NoteID string `json:"note_id,omitempty"`
	// Receiver is set if the step is about a past or future notification. Integration identifies one
	// of its integrations, and is empty if the step is about all of them.
	Receiver    string `json:"receiver,omitempty"`
	Integration string `json:"integration,omitempty"`
	// AboutGroup is set for a past notification whose record does not name the story's alert. The
	// notification was about the alert's group, and may or may not have had the alert.
	AboutGroup bool `json:"about_group,omitempty"`
	// Omitted is set if the step stands for this many steps about notifications.
	Omitted int `json:"omitted,omitempty"`
}

// Kind is the kind of a step.
type Kind string

// The kinds of steps.
const (
	Received Kind = "received"
	Routed   Kind = "route"
	Held     Kind = "held"    // silenced, inhibited or muted
	Unmuted  Kind = "freed"   // no longer muted
	Acked    Kind = "acked"   // acknowledged
	Noted    Kind = "noted"   // a user wrote a note
	Sending  Kind = "sending" // a send began, and has no result yet
	Sent     Kind = "sent"    // an integration was notified
	Failed   Kind = "failed"  // a notification failed
	Paused   Kind = "paused"  // notifications are paused
	Next     Kind = "next"    // a timer that is running
	Over     Kind = "over"
)
