package apitypes

// ForgetHeartbeatRequest is the body of POST /heartbeats/{name}/forget.
type ForgetHeartbeatRequest struct {
	// Labels selects the sources to forget. If it is empty, all sources are forgotten.
	Labels map[string]string `json:"labels,omitempty"`
}
