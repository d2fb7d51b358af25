package apitypes

import "tocsin/fsm/model"

// DeliveryKey identifies the notifications of one alert group to one integration of a receiver.
type DeliveryKey struct {
	Receiver    string `json:"receiver"`
	Integration string `json:"integration"`
	Group       string `json:"group"`
}

// Deliveries is a page of the delivery history.
type Deliveries struct {
	Deliveries []Delivery          `json:"deliveries"`
	Undecided  UndecidedDeliveries `json:"undecided,omitzero"`
}

// UndecidedDeliveries describes the entries that a filter left out, because their groups lack its labels.
type UndecidedDeliveries struct {
	Count  int      `json:"count"`
	Labels []string `json:"labels"`
	// Groups holds the keys of the two groups that were notified last.
	Groups []string `json:"groups"`
}

// Delivery is an entry of the delivery history: a notification or a failed attempt.
type Delivery struct {
	// Seq is the position in the history, or 0 if Unmerged is set.
	Seq uint64 `json:"seq"`
	// ID is set only for an operator with credentials.
	ID string `json:"id,omitempty"`
	DeliveryKey
	Node     model.NodeID `json:"node"`
	NodeName string       `json:"node_name,omitempty"`
	// Outcome is "sent", "failed" or "expired".
	Outcome    string     `json:"outcome"`
	Reason     string     `json:"reason"`
	Firing     uint32     `json:"firing"`
	Resolved   uint32     `json:"resolved"`
	Tries      uint32     `json:"tries"`
	At         model.Time `json:"at"`
	TookMillis int64      `json:"took_ms"`
	Error      string     `json:"error,omitempty"`
	// RetriedSince is set if the entry stands for all failed retries from then until At. Tries is their
	// sum. The next retry replaces the entry with one that has a new Seq.
	RetriedSince model.Time `json:"retried_since,omitzero"`
	// Note is a detail of a delivered notification that does not count as a failure.
	Note string `json:"note,omitempty"`
	// Degraded is set if the notification was sent without a quorum.
	Degraded bool `json:"degraded,omitempty"`
	// Unmerged is set if the notification was sent without a quorum and is not in the replicated
	// history yet.
	Unmerged bool `json:"unmerged,omitempty"`
}
