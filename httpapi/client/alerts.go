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

// Alert is an alert as returned by the v2 API.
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

// Receiver identifies a receiver by name.
type Receiver struct {
	Name string `json:"name"`
}

// AlertStatus holds the state of an alert (unprocessed, active or suppressed) and the silences,
// alerts and time intervals that suppress it.
type AlertStatus struct {
	State       string   `json:"state"`
	SilencedBy  []string `json:"silencedBy"`
	InhibitedBy []string `json:"inhibitedBy"`
	MutedBy     []string `json:"mutedBy"`
}

// PostableAlert is an alert to post. A zero StartsAt defaults to now, and a zero EndsAt to now plus
// the configured resolve_timeout.
type PostableAlert struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations,omitempty"`
	StartsAt     time.Time         `json:"startsAt,omitzero"`
	EndsAt       time.Time         `json:"endsAt,omitzero"`
	GeneratorURL string            `json:"generatorURL,omitempty"`
}

// AlertQuery filters alerts. The boolean fields select the states to include, so at least one
// should be set.
type AlertQuery struct {
	Active, Silenced, Inhibited, Unprocessed bool
	// Receiver is a regular expression, anchored at both ends.
	Receiver string
	// Filter holds matchers, such as `severity="critical"`, that must all match.
	Filter []string
}

// Alerts returns the alerts that match q.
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
	return call[[]Alert](ctx, c, request{method: http.MethodGet, path: []string{rootV2, "alerts"}, query: query})
}

// Receivers returns the names of all configured receivers.
func (c *Client) Receivers(ctx context.Context) ([]Receiver, error) {
	return call[[]Receiver](ctx, c, request{method: http.MethodGet, path: []string{rootV2, "receivers"}})
}

// ReceiverList returns the receivers that are in use, with their integrations and routes.
func (c *Client) ReceiverList(ctx context.Context) ([]apitypes.Receiver, error) {
	var out struct {
		Receivers []apitypes.Receiver `json:"receivers"`
	}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "receivers"}}, &out)
	return out.Receivers, err
}

// TestReceiver sends a test notification to a receiver and returns the result for each integration.
// A failed integration is not an error.
func (c *Client) TestReceiver(ctx context.Context, name string, test apitypes.TestReceiverRequest) ([]apitypes.TestResult, error) {
	var out struct {
		Results []apitypes.TestResult `json:"results"`
	}
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "receivers", url.PathEscape(name), "test"}, body: test}, &out)
	return out.Results, err
}

// Report summarizes the time from since to until. A zero until means now.
func (c *Client) Report(ctx context.Context, since, until time.Time) (apitypes.Report, error) {
	query := url.Values{"since": {since.UTC().Format(time.RFC3339)}}
	if !until.IsZero() {
		query.Set("until", until.UTC().Format(time.RFC3339))
	}
	return call[apitypes.Report](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "report"}, query: query})
}

// PostAlerts creates or updates alerts.
func (c *Client) PostAlerts(ctx context.Context, alerts ...PostableAlert) error {
	return c.do(ctx, request{method: http.MethodPost, path: []string{rootV2, "alerts"}, body: alerts}, nil)
}

// AlertGroup is an alert group with the alerts that match a query.
type AlertGroup struct {
	Labels   map[string]string `json:"labels"`
	Receiver Receiver          `json:"receiver"`
	Alerts   []Alert           `json:"alerts"`
}

// Groups returns the alert groups, with the alerts that match all matchers in filter. receiver is
// an anchored regular expression, or empty for all receivers. Only this method sets
// AlertStatus.MutedBy, because time intervals belong to routes.
func (c *Client) Groups(ctx context.Context, receiver string, filter []string) ([]AlertGroup, error) {
	query := url.Values{"filter": filter}
	if receiver != "" {
		query.Set("receiver", receiver)
	}
	return call[[]AlertGroup](ctx, c, request{method: http.MethodGet, path: []string{rootV2, "alerts", "groups"}, query: query})
}

// Why explains why the alerts that match all matchers in filter were or were not notified.
func (c *Client) Why(ctx context.Context, filter []string) (timeline.Answer, error) {
	return call[timeline.Answer](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "why"}, query: url.Values{"filter": filter}})
}

// DeliveryQuery filters the delivery history. Empty fields match everything. Before continues a
// listing below that sequence number. Limit is required, and ranges from 1 to [apitypes.MaxLimit].
type DeliveryQuery struct {
	Receiver, Group, Integration, Outcome string
	Before                                uint64
	Limit                                 int
}

// Deliveries returns the entries of the delivery history that match q, newest first.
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

// Silence is a silence in the format of the v2 API. The node sets Status and UpdatedAt.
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

// SilenceStatus holds the state of a silence: pending, active or expired.
type SilenceStatus struct {
	State string `json:"state"`
}

// Matcher is a label matcher of a silence. A nil IsEqual means true, as in exports from older
// versions of Alertmanager.
type Matcher struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	IsRegex bool   `json:"isRegex"`
	IsEqual *bool  `json:"isEqual,omitempty"`
}

// Silences returns the silences that contain all matchers in filter, including expired ones. The
// result reflects the node's local state, which may be stale.
func (c *Client) Silences(ctx context.Context, filter []string) ([]Silence, error) {
	return call[[]Silence](ctx, c, request{method: http.MethodGet, path: []string{rootV2, "silences"}, query: url.Values{"filter": filter}})
}

// CurrentSilences returns all silences after the node has caught up with the leader. Without a
// quorum, the error satisfies [IsUnavailable].
func (c *Client) CurrentSilences(ctx context.Context) ([]Silence, error) {
	return call[[]Silence](ctx, c, request{method: http.MethodGet, path: []string{rootV2, "silences"}, consistent: true})
}

// Silence returns the silence with the given ID.
func (c *Client) Silence(ctx context.Context, id string) (Silence, error) {
	return call[Silence](ctx, c, request{method: http.MethodGet, path: []string{rootV2, "silence", url.PathEscape(id)}})
}

// PutSilence creates a silence, or updates it if s.ID is set, and returns its ID. An update that
// cannot be made in place returns a new ID.
func (c *Client) PutSilence(ctx context.Context, s Silence) (string, error) {
	s.Status, s.UpdatedAt = nil, time.Time{}
	var out struct {
		SilenceID string `json:"silenceID"`
	}
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootV2, "silences"}, body: s}, &out)
	return out.SilenceID, err
}

// ExpireSilence expires the silence with the given ID.
func (c *Client) ExpireSilence(ctx context.Context, id string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootV2, "silence", url.PathEscape(id)}}, nil)
}

type acks struct {
	Acks []apitypes.Ack `json:"acks"`
}

// Acks returns the acknowledgements, newest first.
func (c *Client) Acks(ctx context.Context) ([]apitypes.Ack, error) {
	var out acks
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "acks"}}, &out)
	return out.Acks, err
}

// AddAck acknowledges the firing alerts that n selects.
func (c *Client) AddAck(ctx context.Context, n apitypes.CreateAckRequest) (apitypes.Ack, error) {
	return call[apitypes.Ack](ctx, c, request{method: http.MethodPost, path: []string{rootAdmin, "acks"}, body: n})
}

// EndAck ends the acknowledgement with the given ID.
func (c *Client) EndAck(ctx context.Context, id string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootAdmin, "acks", url.PathEscape(id)}}, nil)
}

// Notes returns up to [apitypes.MaxLimit] notes, newest first.
func (c *Client) Notes(ctx context.Context) ([]apitypes.Note, error) {
	var out apitypes.NoteList
	query := url.Values{"limit": {strconv.Itoa(apitypes.MaxLimit)}}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "notes"}, query: query}, &out)
	return out.Notes, err
}

// AddNote adds a note to the groups that n selects.
func (c *Client) AddNote(ctx context.Context, n apitypes.CreateNoteRequest) (apitypes.Note, error) {
	return call[apitypes.Note](ctx, c, request{method: http.MethodPost, path: []string{rootAdmin, "notes"}, body: n})
}

// RemoveNote removes the note with the given ID.
func (c *Client) RemoveNote(ctx context.Context, id string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootAdmin, "notes", url.PathEscape(id)}}, nil)
}

// Heartbeats returns the state of all heartbeats and pings.
func (c *Client) Heartbeats(ctx context.Context) (model.Heartbeats, error) {
	return call[model.Heartbeats](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "heartbeats"}})
}

// Beat sends the named heartbeat.
func (c *Client) Beat(ctx context.Context, name string) error {
	return c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "heartbeats", url.PathEscape(name)}}, nil)
}

// ForgetHeartbeat stops monitoring the selected sources of a heartbeat, and returns them.
func (c *Client) ForgetHeartbeat(ctx context.Context, name string, f apitypes.ForgetHeartbeatRequest) ([]model.Heartbeat, error) {
	return call[[]model.Heartbeat](ctx, c, request{method: http.MethodPost, path: []string{rootAdmin, "heartbeats", url.PathEscape(name), "forget"}, body: f})
}
