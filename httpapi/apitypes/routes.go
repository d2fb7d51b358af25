package apitypes

// Route is a node of the routing tree.
type Route struct {
	ID             string   `json:"id"`
	Receiver       string   `json:"receiver"`
	Matchers       []string `json:"matchers,omitempty"`
	Continue       bool     `json:"continue,omitempty"`
	GroupBy        []string `json:"group_by,omitempty"`
	GroupWait      string   `json:"group_wait"`
	GroupInterval  string   `json:"group_interval"`
	RepeatInterval string   `json:"repeat_interval"`
	Routes         []Route  `json:"routes,omitempty"`
}

// RouteTestResult is the response of GET /config/routes/test. It shows how an alert with the
// requested labels is routed. Rev is the configuration version that was used.
type RouteTestResult struct {
	Rev       uint64         `json:"rev"`
	Receivers []string       `json:"receivers"`
	Routes    []MatchedRoute `json:"routes"`
}

// MatchedRoute is a route that matches a label set.
type MatchedRoute struct {
	ID             string `json:"id"`
	Receiver       string `json:"receiver"`
	GroupKey       string `json:"group_key"`
	GroupWait      string `json:"group_wait"`
	RepeatInterval string `json:"repeat_interval"`
	// RepeatPeriod is the real time between two repeats, which also depends on the group interval.
	RepeatPeriod string `json:"repeat_period"`
	// MutedIn and ActiveIn name the route's mute and active time intervals.
	MutedIn  []string `json:"muted_in,omitempty"`
	ActiveIn []string `json:"active_in,omitempty"`
	// Muted is "mute_time_interval" or "active_time_interval" if the route is muted at the requested
	// time. RouteTestResult.Receivers then omits the route.
	Muted string `json:"muted,omitempty"`
	// Policy describes the receiver's rotation, escalations, fallbacks and limit, in one phrase each.
	Policy []string `json:"policy,omitempty"`
	// Integrations lists the receiver's integrations. It is set only for the active version.
	Integrations []string `json:"integrations,omitempty"`
	// OnCall is the member who is on call now, if the receiver is a rotation. It is set only for the
	// active version.
	OnCall string `json:"on_call,omitempty"`
}
