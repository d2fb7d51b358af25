package apitypes

// The default and maximum value of the limit parameter of list endpoints.
const (
	DefaultLimit = 100
	MaxLimit     = 1000
)
