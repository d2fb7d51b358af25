package apitypes

import "tocsin/fsm/model"

// Ack is an acknowledgement. It shows that someone is working on a set of alerts, and stops their
// notifications from repeating.
type Ack struct {
	ID      string     `json:"id"`
	By      string     `json:"by"`
	Comment string     `json:"comment,omitempty"`
	At      model.Time `json:"at"`
	Until   model.Time `json:"until"`
	// Firing is the number of acknowledged alerts that are still firing.
	Firing int `json:"firing"`
	// Title and Where say what those alerts are about, and where they fire. Either may be empty.
	Title string `json:"title,omitempty"`
	Where string `json:"where,omitempty"`
	// Alerts lists the first few of those alerts.
	Alerts []AckedAlert `json:"alerts"`
}

// AckedAlert identifies an acknowledged alert.
type AckedAlert struct {
	Fingerprint string            `json:"fingerprint"`
	Labels      map[string]string `json:"labels"`
}

// CreateAckRequest is the body of POST /acks. At least one of Matchers, Group and Fingerprints is
// required. If several are set, an alert must satisfy all of them.
type CreateAckRequest struct {
	Matchers []string `json:"matchers,omitempty"`
	// Group is a group key, as in [DeliveryKey].
	Group        string   `json:"group,omitempty"`
	Fingerprints []string `json:"fingerprints,omitempty"`
	// By is the author. It defaults to the caller.
	By      string `json:"by,omitempty"`
	Comment string `json:"comment,omitempty"`
	// TTL is the lifetime in seconds. 0 selects the maximum.
	TTL int64 `json:"ttl_seconds,omitempty"`
}

// AckList is the response of GET /acks and DELETE /acks/{id}.
type AckList struct {
	Acks []Ack `json:"acks"`
	// Remaining holds the acknowledgements that still cover an alert of the one that was ended.
	Remaining []Ack `json:"remaining,omitempty"`
}
