package timeline

import "tocsin/fsm/model"

// Answer is what became of the alerts that somebody asks about.
type Answer struct {
	// Now is when it was asked, by the node's clock.
	Now     model.Time    `json:"now"`
	Stories []Explanation `json:"stories"`
	// More counts the groups that are left out.
	More int `json:"more_groups,omitempty"`
	// Nothing says, where this node remembers no such alert, what is known instead, a
	// sentence each. Stories are of the delivery history then.
	Nothing []string `json:"nothing,omitempty"`
}

// Explanation is a story with its verdict.
type Explanation struct {
	Verdict Verdict `json:"verdict"`
	Story
}

// Verdict is a story in one line: who was notified, or why no one is.
type Verdict struct {
	// First is the fact, Then explains it. At stands behind Then, as the time from or until
	// then, and After behind At. Note is a comment of somebody.
	First string     `json:"first"`
	Then  string     `json:"then,omitempty"`
	At    model.Time `json:"at,omitzero"`
	After string     `json:"after,omitempty"`
	Note  string     `json:"note,omitempty"`
	// Failed: somebody should have been notified, and was not.
	Failed bool `json:"failed,omitempty"`
}

// Story describes a group of alerts, by the one that stands for it.
type Story struct {
	// Labels are those of that alert. More counts the others of the group that were asked for.
	Labels map[string]string `json:"labels"`
	More   int               `json:"more_alerts,omitempty"`
	// State is firing, silenced, inhibited, muted or over.
	State    string `json:"state"`
	Receiver string `json:"receiver"`
	// Group is the key of the group in the delivery history.
	Group string `json:"group"`
	// Notified: some integration was notified that the alert fires.
	Notified bool   `json:"notified"`
	Steps    []Step `json:"steps"`
}

// Step is one line of a story.
type Step struct {
	// At is when it happened, or when it will.
	At   model.Time `json:"at"`
	Kind Kind       `json:"kind"`
	// Text is what happened, with matchers in backticks. Until is when that ends, if it is
	// known and to come.
	Text  string     `json:"text"`
	Until model.Time `json:"until,omitzero"`
	// Note explains it.
	Note string `json:"note,omitempty"`
	// Silence is the ID of a silence, By the labels of an alert that inhibits, Delivery the
	// number of a notification in the history, where the step is about one.
	Silence  string            `json:"silence,omitempty"`
	By       map[string]string `json:"by,omitempty"`
	Delivery uint64            `json:"delivery,omitempty"`
	// NoteID is the ID of the note, in a step of the kind Noted.
	NoteID string `json:"note_id,omitempty"`
}

// Kind is the kind of a step.
type Kind string

// The kinds.
const (
	Received Kind = "received"
	Routed   Kind = "route"
	Held     Kind = "held"    // silenced, inhibited or muted
	Freed    Kind = "freed"   // and not any more
	Attended Kind = "acked"   // somebody works on it
	Noted    Kind = "noted"   // somebody wrote a note
	Sending  Kind = "sending" // a send began, and has no result yet
	Sent     Kind = "sent"    // an integration was notified
	Failed   Kind = "failed"  // it was not, and should have been
	Paused   Kind = "paused"  // nothing is sent now
	Next     Kind = "next"    // what comes if nothing changes until then
	Over     Kind = "over"
)
