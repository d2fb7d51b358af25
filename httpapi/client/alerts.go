package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// Alert is an alert as a node shows it.
type Alert struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	UpdatedAt    time.Time         `json:"updatedAt"`
	Fingerprint  string            `json:"fingerprint"`
	GeneratorURL string            `json:"generatorURL,omitempty"`
	Receivers    []Receiver        `json:"receivers"`
	Status       AlertStatus       `json:"status"`
}

// Receiver is a receiver's name.
type Receiver struct {
	Name string `json:"name"`
}

// AlertStatus says whether an alert is notified, and if not, what mutes it.
type AlertStatus struct {
	State       string   `json:"state"`
	SilencedBy  []string `json:"silencedBy"`
	InhibitedBy []string `json:"inhibitedBy"`
	MutedBy     []string `json:"mutedBy"`
}

// PostableAlert is an alert as a node takes it. Zero times are left to the node.
type PostableAlert struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations,omitempty"`
	StartsAt     time.Time         `json:"startsAt,omitzero"`
	EndsAt       time.Time         `json:"endsAt,omitzero"`
	GeneratorURL string            `json:"generatorURL,omitempty"`
}

// AlertQuery chooses alerts.
type AlertQuery struct {
	Active, Silenced, Inhibited, Unprocessed bool
	// Receiver is a regular expression, anchored at both ends.
	Receiver string
	// Filter are matchers that must all match.
	Filter []string
}

// Alerts lists the alerts that the query chooses.
func (c *Client) Alerts(ctx context.Context, q AlertQuery) ([]Alert, error) {
	query := url.Values{
		"active":      {strconv.FormatBool(q.Active)},
		"silenced":    {strconv.FormatBool(q.Silenced)},
		"inhibited":   {strconv.FormatBool(q.Inhibited)},
		"unprocessed": {strconv.FormatBool(q.Unprocessed)},
		"filter":      q.Filter,
	}
	if q.Receiver != "" {
		query.Set("receiver", q.Receiver)
	}
	var out []Alert
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootV2, "alerts"}, query: query}, &out)
	return out, err
}

// Receivers lists the receivers of the configuration.
func (c *Client) Receivers(ctx context.Context) ([]Receiver, error) {
	var out []Receiver
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootV2, "receivers"}}, &out)
	return out, err
}

// ReceiverList lists the receivers that routes lead to, with their integrations.
func (c *Client) ReceiverList(ctx context.Context) ([]apitypes.Receiver, error) {
	var out struct {
		Receivers []apitypes.Receiver `json:"receivers"`
	}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "receivers"}}, &out)
	return out.Receivers, err
}

// TestReceiver sends a test message, and returns what each service answered.
func (c *Client) TestReceiver(ctx context.Context, name string, test apitypes.TestReceiverRequest) ([]apitypes.TestResult, error) {
	var out struct {
		Results []apitypes.TestResult `json:"results"`
	}
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "receivers", url.PathEscape(name), "test"}, body: test}, &out)
	return out.Results, err
}

// Report counts what happened since a time.
func (c *Client) Report(ctx context.Context, since, until time.Time) (apitypes.Report, error) {
	query := url.Values{"since": {since.UTC().Format(time.RFC3339)}}
	if !until.IsZero() {
		query.Set("until", until.UTC().Format(time.RFC3339))
	}
	var out apitypes.Report
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "report"}, query: query}, &out)
	return out, err
}

// PostAlerts gives alerts to the node.
func (c *Client) PostAlerts(ctx context.Context, alerts ...PostableAlert) error {
	return c.do(ctx, request{method: http.MethodPost, path: []string{rootV2, "alerts"}, body: alerts}, nil)
}

// AlertGroup is a group with those of its alerts that were asked for.
type AlertGroup struct {
	Labels   map[string]string `json:"labels"`
	Receiver Receiver          `json:"receiver"`
	Alerts   []Alert           `json:"alerts"`
}

// Groups lists the groups with the alerts that all of filter match. Only here an
// alert's status has the time intervals that mute it: they belong to routes. The
// receiver is a regular expression, anchored at both ends; empty for all.
func (c *Client) Groups(ctx context.Context, receiver string, filter []string) ([]AlertGroup, error) {
	query := url.Values{"filter": filter}
	if receiver != "" {
		query.Set("receiver", receiver)
	}
	var out []AlertGroup
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootV2, "alerts", "groups"}, query: query}, &out)
	return out, err
}

// Why explains why somebody was notified of the alerts that all of filter match, or why no one was.
func (c *Client) Why(ctx context.Context, filter []string) (timeline.Answer, error) {
	var out timeline.Answer
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "why"}, query: url.Values{"filter": filter}}, &out)
	return out, err
}

// DeliveryQuery chooses rows; empty fields choose all.
type DeliveryQuery struct {
	Receiver, Group, Integration, Outcome string
	Before                                uint64
	Limit                                 int
}

// Deliveries are rows of the delivery history, newest first.
func (c *Client) Deliveries(ctx context.Context, q DeliveryQuery) ([]apitypes.Delivery, error) {
	query := url.Values{"limit": {strconv.Itoa(q.Limit)}}
	for name, value := range map[string]string{
		"receiver": q.Receiver, "group": q.Group, "integration": q.Integration, "outcome": q.Outcome,
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if q.Before != 0 {
		query.Set("before", strconv.FormatUint(q.Before, 10))
	}
	var out struct {
		Deliveries []apitypes.Delivery `json:"deliveries"`
	}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "deliveries"}, query: query}, &out)
	return out.Deliveries, err
}

// Silence is a silence as a node shows and takes it.
type Silence struct {
	ID          string            `json:"id,omitempty"`
	Status      *SilenceStatus    `json:"status,omitempty"`
	UpdatedAt   time.Time         `json:"updatedAt,omitzero"`
	Matchers    []Matcher         `json:"matchers"`
	StartsAt    time.Time         `json:"startsAt"`
	EndsAt      time.Time         `json:"endsAt"`
	CreatedBy   string            `json:"createdBy"`
	Comment     string            `json:"comment"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

// SilenceStatus is pending, active or expired.
type SilenceStatus struct {
	State string `json:"state"`
}

// Matcher is one matcher of a silence. IsEqual is a pointer because older
// files do not have it, and then it means true.
type Matcher struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	IsRegex bool   `json:"isRegex"`
	IsEqual *bool  `json:"isEqual,omitempty"`
}

// Silences lists the silences that have all the given matchers.
func (c *Client) Silences(ctx context.Context, filter []string) ([]Silence, error) {
	var out []Silence
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootV2, "silences"}, query: url.Values{"filter": filter}}, &out)
	return out, err
}

// CurrentSilences is Silences after the node has caught up with the leader. Without a
// quorum the error satisfies IsUnavailable.
func (c *Client) CurrentSilences(ctx context.Context) ([]Silence, error) {
	var out []Silence
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootV2, "silences"}, consistent: true}, &out)
	return out, err
}

// Silence is the silence of that ID.
func (c *Client) Silence(ctx context.Context, id string) (Silence, error) {
	var out Silence
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootV2, "silence", url.PathEscape(id)}}, &out)
	return out, err
}

// PutSilence makes or changes a silence and returns its ID, which may be a new
// one where the change could not be made in place.
func (c *Client) PutSilence(ctx context.Context, s Silence) (string, error) {
	s.Status, s.UpdatedAt = nil, time.Time{}
	var out struct {
		SilenceID string `json:"silenceID"`
	}
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootV2, "silences"}, body: s}, &out)
	return out.SilenceID, err
}

// ExpireSilence ends a silence now.
func (c *Client) ExpireSilence(ctx context.Context, id string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootV2, "silence", url.PathEscape(id)}}, nil)
}

type acks struct {
	Acks []apitypes.Ack `json:"acks"`
}

// Acks lists who works on which alerts, the newest first.
func (c *Client) Acks(ctx context.Context) ([]apitypes.Ack, error) {
	var out acks
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "acks"}}, &out)
	return out.Acks, err
}

// AddAck acknowledges alerts.
func (c *Client) AddAck(ctx context.Context, n apitypes.CreateAckRequest) (apitypes.Ack, error) {
	var out apitypes.Ack
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "acks"}, body: n}, &out)
	return out, err
}

// EndAck ends an acknowledgement.
func (c *Client) EndAck(ctx context.Context, id string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootAdmin, "acks", url.PathEscape(id)}}, nil)
}

// Notes lists the newest notes, at most admin.MaxLimit.
func (c *Client) Notes(ctx context.Context) ([]apitypes.Note, error) {
	var out apitypes.NoteList
	query := url.Values{"limit": {strconv.Itoa(apitypes.MaxLimit)}}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "notes"}, query: query}, &out)
	return out.Notes, err
}

// AddNote writes a note.
func (c *Client) AddNote(ctx context.Context, n apitypes.CreateNoteRequest) (apitypes.Note, error) {
	var out apitypes.Note
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "notes"}, body: n}, &out)
	return out, err
}

// RemoveNote removes a note.
func (c *Client) RemoveNote(ctx context.Context, id string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootAdmin, "notes", url.PathEscape(id)}}, nil)
}

// Heartbeats lists the heartbeats and the pings.
func (c *Client) Heartbeats(ctx context.Context) (model.Heartbeats, error) {
	var out model.Heartbeats
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "heartbeats"}}, &out)
	return out, err
}

// Beat calls a heartbeat.
func (c *Client) Beat(ctx context.Context, name string) error {
	return c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "heartbeats", url.PathEscape(name)}}, nil)
}

// ForgetHeartbeat forgets sources of a heartbeat, and returns them.
func (c *Client) ForgetHeartbeat(ctx context.Context, name string, f apitypes.ForgetHeartbeatRequest) ([]model.Heartbeat, error) {
	var out []model.Heartbeat
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "heartbeats", url.PathEscape(name), "forget"}, body: f}, &out)
	return out, err
}
