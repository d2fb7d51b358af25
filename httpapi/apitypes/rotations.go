package apitypes

import "tocsin/fsm/model"

// Rotation is a receiver that passes notifications on to the member who is on call.
type Rotation struct {
	Name    string   `json:"name"`
	Members []string `json:"members"`
	// Zone is the IANA name of the rotation's time zone.
	Zone string `json:"zone"`
	// Shifts holds the current shift and the next seven.
	Shifts []Shift `json:"shifts"`
	// Overrides holds the overrides that have not ended, ordered by their start.
	Overrides []Override `json:"overrides"`
}

// Shift is a period in which one member is on call.
type Shift struct {
	Member string     `json:"member"`
	From   model.Time `json:"from"`
	Until  model.Time `json:"until"`
	// Override is the ID of the override that causes the shift, if any. InsteadOf is then the member
	// whose turn it would be, if that is another member.
	Override  string `json:"override,omitempty"`
	InsteadOf string `json:"instead_of,omitempty"`
}

// Override puts one member of a rotation on call for a while.
type Override struct {
	ID       string     `json:"id"`
	Rotation string     `json:"rotation"`
	Member   string     `json:"member"`
	From     model.Time `json:"from"`
	Until    model.Time `json:"until"`
	By       string     `json:"by"`
	Comment  string     `json:"comment,omitempty"`
	// Pending is set if the override was made or ended without a quorum, and is not replicated yet.
	Pending bool `json:"pending,omitempty"`
}

// CreateOverrideRequest is the body of POST /overrides.
type CreateOverrideRequest struct {
	Rotation string `json:"rotation"`
	Member   string `json:"member"`
	// From defaults to now.
	From  model.Time `json:"from,omitzero"`
	Until model.Time `json:"until"`
	// By is the author. It defaults to the caller.
	By      string `json:"by,omitempty"`
	Comment string `json:"comment,omitempty"`
}
