package model

// Security describes how the nodes authenticate each other, as seen by one node. It contains no
// secrets.
type Security struct {
	// TLS is set if traffic between nodes uses TLS, which only tests disable. Own is set if the
	// operator provides the certificates.
	TLS  bool       `json:"tls"`
	Own  bool       `json:"own_certificates"`
	Join JoinPolicy `json:"join"`
	// Certificate is this node's certificate, or nil if it has none.
	Certificate *Certificate `json:"certificate,omitempty"`
	CAEnds      Time         `json:"authority_ends,omitzero"`
	Keys        []KeyStatus  `json:"keys"`
}

// Certificate describes the validity of a certificate. If the operator provides it, only Ends is
// set.
type Certificate struct {
	Issued Time `json:"issued,omitzero"`
	Due    Time `json:"renewal_due,omitzero"`
	Ends   Time `json:"ends"`
}

// KeyStatus describes the state of one kind of key.
type KeyStatus struct {
	Kind  KeyKind `json:"kind"`
	Using string  `json:"using"` // the name of the key in use
	// Changing is set during a rotation. Step is the step in progress, and Waits lists the nodes
	// that it is waiting for.
	Changing bool     `json:"changing"`
	Step     string   `json:"step,omitempty"`
	Waits    []string `json:"waits_for,omitempty"`
}

// KeyKind is a kind of key that can be rotated.
type KeyKind string

// The kinds.
const (
	KeyGossip       KeyKind = "gossip"
	KeyCA           KeyKind = "ca"
	KeyCertificates KeyKind = "certs"
)
