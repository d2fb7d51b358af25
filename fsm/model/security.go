package model

// Security describes how the nodes authenticate each other, as seen by one node. It contains no
// secrets.
type Security struct {
	// Own is set if the operator provides the certificates. CertificateEnds is when this node's expires.
	Own             bool       `json:"own_certificates"`
	CertificateEnds Time       `json:"certificate_ends,omitzero"`
	Join            JoinPolicy `json:"join,omitzero"`
	Key             KeyStatus  `json:"key"`
}

// KeyStatus describes the cluster key.
type KeyStatus struct {
	Using string `json:"using"` // the ID of the key in use
	// Changing is set during a rotation. Step is the step in progress, and Waits lists the nodes
	// that it is waiting for.
	Changing bool     `json:"changing"`
	Step     string   `json:"step,omitempty"`
	Waits    []string `json:"waits_for,omitempty"`
}
