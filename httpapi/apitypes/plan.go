package apitypes

import (
	"time"

	"tocsin/fsm/model"
)

// ConfigPlan is the response of POST /config/plan. It describes what applying a proposal would do.
type ConfigPlan struct {
	// BaseRev is the active version.
	BaseRev uint64 `json:"base_rev"`
	// Hash is the one that the new version would have. Viewers don't get it.
	Hash string `json:"hash,omitempty"`
	// Changes is set if the proposal differs from the active version in more than formatting.
	Changes bool `json:"changes"`
	model.ConfigDiff
	// Problems lists validation errors. If there are any, the plan is not computed.
	Problems model.ConfigProblems `json:"problems,omitempty"`
	// Objections lists the voters that cannot load the proposal.
	Objections []NodeProblems  `json:"objections,omitempty"`
	Receivers  ReceiverChanges `json:"receivers"`
	// Alerts is the number of firing alerts.
	Alerts         int                   `json:"alerts"`
	Moves          []RoutingChange       `json:"moves"`
	Notifications  []PlannedNotification `json:"notifications"`
	MissedResolved []MissedResolved      `json:"missed_resolved"`
	// Past is nil if the plan was not computed.
	Past *PastRouting `json:"past,omitempty"`
	// Warnings describes the effects on access to the API, heartbeats, escalations and limits.
	Warnings []string `json:"warnings,omitempty"`
	// FileWarnings lists settings that are valid but cannot work, such as an undeliverable email
	// address.
	FileWarnings model.ConfigProblems `json:"file_warnings,omitempty"`
	// Messages is set if the request asks for it, and the proposal is valid.
	Messages *model.MessagePreview `json:"messages,omitempty"`
	// Truncated is set if a list was shortened to MaxLimit entries.
	Truncated bool `json:"more,omitempty"`
}

// NodeProblems explains why a node cannot load a configuration.
type NodeProblems struct {
	Node     string               `json:"node"`
	Problems model.ConfigProblems `json:"problems"`
}

// ReceiverChanges lists the names of the receivers that a proposal affects.
type ReceiverChanges struct {
	Added   []string `json:"added,omitempty"`
	Removed []string `json:"removed,omitempty"`
	Changed []string `json:"changed,omitempty"`
}

// RoutingChange describes a set of firing alerts whose routing would change in the same way. From
// lists their current destinations, and To their new ones.
type RoutingChange struct {
	Alerts int `json:"alerts"`
	// Example holds the labels of one of the alerts.
	Example map[string]string `json:"example"`
	From    []Destination     `json:"from"`
	To      []Destination     `json:"to"`
}

// PastRouting describes how a proposal would route the alerts that ended since Since. Its
// destinations name only receivers.
type PastRouting struct {
	Alerts int             `json:"alerts"`
	Since  time.Time       `json:"since"`
	Moves  []RoutingChange `json:"moves"`
}

// Destination is a receiver and group that an alert is routed to.
type Destination struct {
	Receiver string `json:"receiver"`
	// Group is Alertmanager's group key.
	Group string `json:"group"`
	// Muted is the reason why the configuration mutes the alert at this destination: "inhibition",
	// "mute_time_interval" or "active_time_interval". It is empty if the alert is not muted.
	Muted string `json:"muted,omitempty"`
}

// PlannedNotification is a notification that the change would trigger.
type PlannedNotification struct {
	DeliveryKey
	Reason  string            `json:"reason"`
	Firing  int               `json:"firing"`
	Example map[string]string `json:"example"`
}

// MissedResolved describes a resolved notification that the change would prevent. The integration
// was notified that the alerts are firing, but would never learn that they have resolved.
type MissedResolved struct {
	DeliveryKey
	Alerts  int               `json:"alerts"`
	Example map[string]string `json:"example"`
}
