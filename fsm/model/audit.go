package model

import "strings"

// AuditNote is the action and the detail that the audit log records for a change.
type AuditNote struct{ Action, Detail string }

// AuditEntry records who changed what, and the outcome. It contains no secrets and no record
// bodies.
type AuditEntry struct {
	// Seq numbers the entries, starting at 1.
	Seq uint64 `cbor:"1,keyasint,omitempty"`
	// Index is the index of the Raft log entry. Stamp is the leader's timestamp for that entry.
	Index uint64 `cbor:"2,keyasint,omitempty"`
	Stamp Millis `cbor:"3,keyasint,omitempty"`
	// Token identifies the proposal, so that a repeated proposal is recorded once.
	Token Token `cbor:"4,keyasint,omitzero"`
	Who   Actor `cbor:"5,keyasint"`
	// Node is the node that received the request.
	Node NodeID `cbor:"6,keyasint,omitempty"`
	// Action has the form noun.verb, such as silence.create. Target identifies the object.
	Action string `cbor:"7,keyasint,omitempty"`
	Target string `cbor:"8,keyasint,omitempty"`
	// Outcome is the name of a command.Code, such as ok, conflict or not_found.
	Outcome string `cbor:"9,keyasint,omitempty"`
	// Detail is a human-readable description.
	Detail string `cbor:"10,keyasint,omitempty"`
}

// Size limits of the fields of an AuditEntry.
const (
	MaxActorBytes  = 512
	MaxActionBytes = 64
	MaxTargetBytes = 1024
	MaxDetailBytes = 2048
)

// AuditQuery selects entries of the audit log. An empty field matches everything.
type AuditQuery struct {
	// Who is an actor's name, with or without a prefix such as "token:".
	Who string
	// Action is a whole action, or only the noun before its dot.
	Action string
	Target string
	// Since and Until select a time range, which includes Since and excludes Until.
	Since, Until Millis
	// Before selects entries with a lower Seq. Pass the last Seq of one page to get the next.
	Before uint64
	// Limit is the maximum number of entries.
	Limit int
}

// Matches reports whether a matches q, ignoring Before and Limit.
func (q *AuditQuery) Matches(a *AuditEntry) bool {
	_, name, _ := strings.Cut(a.Who.Name, ":")
	noun, _, _ := strings.Cut(a.Action, ".")
	whoMatches := q.Who == "" || q.Who == a.Who.Name || q.Who == name
	actionMatches := q.Action == "" || q.Action == a.Action || q.Action == noun
	targetMatches := q.Target == "" || q.Target == a.Target
	inRange := (q.Since == 0 || a.Stamp >= q.Since) && (q.Until == 0 || a.Stamp < q.Until)
	return whoMatches && actionMatches && targetMatches && inRange
}
