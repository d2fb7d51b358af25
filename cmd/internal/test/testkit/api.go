package testkit

import "time"

// These types hold the fields of API v2 that the tests use.

// APIAlert is a posted or listed alert.
type APIAlert struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations,omitempty"`
	StartsAt     *time.Time        `json:"startsAt,omitempty"`
	EndsAt       *time.Time        `json:"endsAt,omitempty"`
	UpdatedAt    *time.Time        `json:"updatedAt,omitempty"`
	GeneratorURL string            `json:"generatorURL,omitempty"`
	Fingerprint  string            `json:"fingerprint,omitempty"`
	Status       *AlertStatus      `json:"status,omitempty"`
	Receivers    []ReceiverRef     `json:"receivers,omitempty"`
}

// AlertStatus is the state of an alert and the reasons that it is muted.
type AlertStatus struct {
	State       string   `json:"state"`
	SilencedBy  []string `json:"silencedBy"`
	InhibitedBy []string `json:"inhibitedBy"`
	MutedBy     []string `json:"mutedBy"`
}

// ReceiverRef is a reference to a receiver.
type ReceiverRef struct {
	Name string `json:"name"`
}

// APIGroup is a group of alerts.
type APIGroup struct {
	Labels   map[string]string `json:"labels"`
	Receiver ReceiverRef       `json:"receiver"`
	Alerts   []APIAlert        `json:"alerts"`
}

// APISilence is a posted or listed silence.
type APISilence struct {
	ID        string         `json:"id,omitempty"`
	Matchers  []APIMatcher   `json:"matchers"`
	StartsAt  time.Time      `json:"startsAt"`
	EndsAt    time.Time      `json:"endsAt"`
	UpdatedAt *time.Time     `json:"updatedAt,omitempty"`
	CreatedBy string         `json:"createdBy"`
	Comment   string         `json:"comment"`
	Status    *SilenceStatus `json:"status,omitempty"`

	Annotations map[string]string `json:"annotations,omitempty"`
}

// SilenceStatus is the state of a silence.
type SilenceStatus struct {
	State string `json:"state"`
}

// APIMatcher is one matcher of a silence.
type APIMatcher struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	IsRegex bool   `json:"isRegex"`
	IsEqual *bool  `json:"isEqual,omitempty"`
}

// NewSilence returns a silence for one label value that starts now.
func NewSilence(name, value string, length time.Duration) APISilence {
	now := time.Now()
	return APISilence{
		Matchers:  []APIMatcher{{Name: name, Value: value}},
		StartsAt:  now,
		EndsAt:    now.Add(length),
		CreatedBy: "tester",
		Comment:   "while testing",
	}
}

// Status is the response to GET /api/v2/status.
type Status struct {
	Cluster struct {
		Name   string `json:"name"`
		Status string `json:"status"`
		Peers  []Peer `json:"peers"`
	} `json:"cluster"`
	VersionInfo struct {
		Version string `json:"version"`
	} `json:"versionInfo"`
	Config struct {
		Original string `json:"original"`
	} `json:"config"`
	Uptime time.Time `json:"uptime"`
}

// Peer is a member of the cluster.
type Peer struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}
