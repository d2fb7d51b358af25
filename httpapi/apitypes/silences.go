package apitypes

// SilenceMatchers is the response of GET /silences/matchers.
type SilenceMatchers struct {
	// Matchers are the requested matchers, followed by those that the caller's team adds.
	Matchers []string `json:"matchers"`
}
