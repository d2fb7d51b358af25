package model

// JoinToken describes a token that admits nodes to the cluster.
type JoinToken struct {
	ID        string    `json:"id"`
	Created   Time      `json:"created,omitzero"`
	CreatedBy string    `json:"created_by,omitempty"`
	Expires   Time      `json:"expires,omitzero"` // zero if it never expires
	Expired   bool      `json:"expired,omitempty"`
	Uses      int       `json:"uses"` // number of allowed uses; 0 means unlimited
	Used      []JoinUse `json:"used"`
	// Text is the secret token itself. It is set only in the response that creates it.
	Text string `json:"token,omitempty"`
}

// JoinUse records that a node has joined with a token.
type JoinUse struct {
	Node NodeID `json:"node"`
	At   Time   `json:"at"`
}
