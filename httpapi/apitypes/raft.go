package apitypes

import "tocsin/fsm/model"

// ChangeResult is the response to a membership change.
type ChangeResult struct {
	// Message describes the outcome in one sentence.
	Message string `json:"message"`
	// Peers lists the nodes after the change.
	Peers []model.Peer `json:"peers"`
}

// CreateJoinTokenRequest is the body of POST /raft/tokens.
type CreateJoinTokenRequest struct {
	// TTL is the token's lifetime in seconds, from one second to ten years.
	TTL int64 `json:"ttl_seconds"`
	// Uses is the number of nodes that may join with the token: at most 1000, or 0 for no limit.
	Uses int `json:"uses"`
}
