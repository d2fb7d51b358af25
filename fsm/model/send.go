package model

// Send is a record in a node's outbox. It describes a notification that may have been sent under a
// claim. The record survives a restart, so that the node can still report the outcome of the claim.
type Send struct {
	Key   DeliveryKey `cbor:"1,keyasint"`
	Token Token       `cbor:"2,keyasint,omitzero"`
	Phase SendPhase   `cbor:"3,keyasint,omitempty"`
	// Settlement is empty until Phase is SendDone.
	Settlement Settlement `cbor:"4,keyasint"`
}

// SendPhase is the progress of a Send.
type SendPhase uint8

// The phases.
const (
	// SendBegun means that the notification may be in flight or may have been sent.
	SendBegun SendPhase = iota + 1
	// SendDone means that the receiver has accepted the notification. The claim may not be settled
	// yet.
	SendDone
)

// String returns a one-word name for logs.
func (p SendPhase) String() string {
	switch p {
	case SendBegun:
		return "begun"
	case SendDone:
		return "done"
	default:
		return "unknown"
	}
}
