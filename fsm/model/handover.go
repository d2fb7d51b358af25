package model

// Handover tells an Alertmanager that replaces a node what one integration knows of one group.
type Handover struct {
	// Group, Receiver and Integration are as in DeliveryKey.
	Group       string `json:"group"`
	Receiver    string `json:"receiver"`
	Integration string `json:"integration"`
	// At is the time of the last notification that may have arrived.
	At Time `json:"at,omitzero"`
	// Open is set if the receiver may have an open incident.
	Open bool `json:"open"`
}

// Key returns the handover's key in the ledger.
func (h Handover) Key() DeliveryKey {
	return DeliveryKey{Group: h.Group, Receiver: h.Receiver, Integration: h.Integration}
}
