package timeline

import "tocsin/fsm/model"

// Answer explains what happened to the alerts that match a query.
type Answer struct {
	// Now is the time of the query on the node's clock.
	Now     model.Time    `json:"now"`
	Stories []Explanation `json:"stories"`
	// More counts the groups that are omitted.
	More int `json:"more_groups,omitempty"`
	// Nothing is set if this node knows no matching alert. It holds sentences with hints, and
	// Stories then come from the delivery history.
	Nothing []string `json:"nothing,omitempty"`
}

// Explanation is a story with its verdict.
type Explanation struct {
	Verdict Verdict `json:"verdict"`
	Story
}

// Verdict summarizes a story in one line: who was notified, or why no one is.
type Verdict struct {
	// The fields are displayed in order. First is the main fact, and Then adds detail. At is
	// displayed as a duration relative to now, followed by After. Note is a user's comment.
	First string     `json:"first"`
	Then  string     `json:"then,omitempty"`
	At    model.Time `json:"at,omitzero"`
	After string     `json:"after,omitempty"`
	Note  string     `json:"note,omitempty"`
	// Failed is set if a notification that was due has failed.
	Failed bool `json:"failed,omitempty"`
}

// Story is the timeline of a group of alerts, represented by its lead alert.
type Story struct {
	// Labels are those of the lead alert. More counts the other matching alerts of the group.
	Labels map[string]string `json:"labels"`
	More   int               `json:"more_alerts,omitempty"`
	// State is firing, silenced, inhibited, muted or over.
	State    string `json:"state"`
	Receiver string `json:"receiver"`
	// Group is the key of the group in the delivery history.
	Group string `json:"group"`
	// Notified is set if at least one integration was notified that the alert fires.
	Notified bool   `json:"notified"`
	Steps    []Step `json:"steps"`
}

// Step is one line of a story.
type Step struct {
	// At is when the step happened, or will happen.
	At   model.Time `json:"at"`
	Kind Kind       `json:"kind"`
	// Text describes the step, with matchers in backticks. Until is its future end, if known.
	Text  string     `json:"text"`
	Until model.Time `json:"until,omitzero"`
	// Note adds detail to Text.
	Note string `json:"note,omitempty"`
	// Depending on the step, Silence is the ID of a silence, By holds the labels of an inhibiting
	// alert, and Delivery is the sequence number of a notification in the history.
	Silence  string            `json:"silence,omitempty"`
	By       map[string]string `json:"by,omitempty"`
	Delivery uint64            `json:"delivery,omitempty"`
	// NoteID is set in a step of the kind Noted.
	NoteID string `json:"note_id,omitempty"`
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
	Next     Kind = "next"    // predicted, if nothing changes
	Over     Kind = "over"
)
