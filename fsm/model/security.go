package model

// JoinToken describes a token that admits nodes to the cluster.
type JoinToken struct {
	ID        string `json:"id"`
	Created   Time   `json:"created,omitzero"`
	CreatedBy string `json:"created_by,omitempty"`
	Expires   Time   `json:"expires,omitzero"` // zero if it never expires
	Expired   bool   `json:"expired,omitempty"`
	// Void is set if the CA that the token pins has been replaced.
	Void bool      `json:"void,omitempty"`
	Uses int       `json:"uses"` // 0 means unlimited
	Used []JoinUse `json:"used"`
	// Text is the secret token itself. It is set only in the response that creates it.
	Text string `json:"token,omitempty"`
}

// JoinUse records that a node has joined with a token.
type JoinUse struct {
	Node NodeID `json:"node"`
	At   Time   `json:"at"`
}

// Security describes how the nodes authenticate each other, as seen by one node. It contains no
// secrets.
type Security struct {
	// TLS is false only in tests. Own is set if the operator provides the certificates.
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

// Autopilot holds the settings for removing dead members automatically. Nodes that have caught up
// are promoted to voters regardless of these settings.
type Autopilot struct {
	// Cleanup enables the removal. It is off by default, because a removed node must be restarted
	// with an empty data directory.
	Cleanup bool `json:"cleanup_dead_servers"`
	// DeadAfterSeconds is how long a member must be unreachable before it is removed.
	DeadAfterSeconds int64 `json:"dead_after_seconds"`
	// MinQuorum is the minimum number of voters that must remain.
	MinQuorum int `json:"min_quorum"`
}
