package model

// MessagePreview holds what the integrations of some firing groups would get now. It is never stored.
type MessagePreview struct {
	Groups []GroupPreview `json:"groups"`
	// More counts the groups that were cut. Notes says in sentences what is missing, and why.
	More  int      `json:"more_groups,omitempty"`
	Notes []string `json:"notes,omitempty"`
}

// GroupPreview holds the messages of one group. It has none for an integration that would get nothing.
type GroupPreview struct {
	Receiver string `json:"receiver"`
	GroupKey string `json:"group_key"`
	// IncidentKey is the hash of GroupKey, under which services such as PagerDuty file the incident. It is empty
	// if the group notifies no such service.
	IncidentKey string            `json:"incident_key"`
	Messages    []RenderedMessage `json:"messages"`
}

// RenderedMessage is the dry run of one message. Requests holds its HTTP requests or emails, with secrets masked.
type RenderedMessage struct {
	Receiver    string   `json:"receiver"`
	Integration string   `json:"integration"`
	Reason      string   `json:"reason"`
	Error       string   `json:"error,omitempty"`
	Warning     string   `json:"warning,omitempty"`
	Requests    []string `json:"requests,omitempty"`
}
