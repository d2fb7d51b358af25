package apitypes

// Receiver is an element of the response of GET /receivers.
type Receiver struct {
	Name string `json:"name"`
	// Integrations holds the names of its integrations, as in [DeliveryKey].
	Integrations []string `json:"integrations"`
	// OnCall is the member who is on call now, if the receiver is a rotation.
	OnCall string `json:"on_call,omitempty"`
	// Routes holds the keys of the routes that use the receiver. A key lists the matchers from
	// the root to the route.
	Routes []string `json:"routes"`
}

// TestReceiverRequest is the body of POST /receivers/{name}/test.
type TestReceiverRequest struct {
	// Labels are added to the test alert and its group. They may replace the severity, but not alertname or test.
	Labels map[string]string `json:"labels,omitempty"`
	// Resolved selects the resolved notification for the test alert instead of the firing one.
	Resolved bool `json:"resolved,omitempty"`
	// DryRun sends nothing, and returns the requests instead.
	DryRun bool `json:"dry_run,omitempty"`
}

// TestResult is the outcome of a test notification for one integration.
type TestResult struct {
	Integration string `json:"integration"`
	OK          bool   `json:"ok"`
	// Skipped is set if nothing was sent because send_resolved is false.
	Skipped bool `json:"skipped,omitempty"`
	// Status is the HTTP status of the response, or 0 if there was none.
	Status     int    `json:"status,omitempty"`
	TookMillis int64  `json:"took_ms"`
	Error      string `json:"error,omitempty"`
	Warning    string `json:"warning,omitempty"`
	// Member is set if the integration belongs to the member who is on call for the receiver.
	Member string `json:"member,omitempty"`
	// Requests holds the HTTP requests or emails of a dry run as text, with secrets masked.
	Requests []string `json:"requests,omitempty"`
}
