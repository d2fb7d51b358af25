package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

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

// AlertStatus holds the state of an alert (unprocessed, active or suppressed) and the silences,
// alerts and time intervals that suppress it.
type AlertStatus struct {
	State       string   `json:"state"`
	SilencedBy  []string `json:"silencedBy"`
	InhibitedBy []string `json:"inhibitedBy"`
	MutedBy     []string `json:"mutedBy"`
}

// PostableAlert is an alert to post. If StartsAt is zero, the node uses the current time. If EndsAt
// is zero, it uses the current time plus the configured resolve_timeout.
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
	return call[[]Alert](ctx, c, q.request())
}

// AlertStatuses returns only the status of each alert that matches q, which is much faster. Empty lists may be nil.
func (c *Client) AlertStatuses(ctx context.Context, q AlertQuery) ([]AlertStatus, error) {
	r := q.request()
	r.query.Set("tocsin_only", "status")
	alerts, err := call[[]struct {
		Status AlertStatus `json:"status"`
	}](ctx, c, r)
	statuses := make([]AlertStatus, len(alerts))
	for i := range alerts {
		statuses[i] = alerts[i].Status
	}
	return statuses, err
}

// maxFingerprints keeps a URL within the 8 KiB that proxies commonly allow.
const maxFingerprints = 200

// AlertsIncluding returns the alerts with the given fingerprints, in any state. It may return others too.
func (c *Client) AlertsIncluding(ctx context.Context, fingerprints []string) ([]Alert, error) {
	r := AlertQuery{Active: true, Silenced: true, Inhibited: true, Unprocessed: true}.request()
	if len(fingerprints) <= maxFingerprints {
		r.query["tocsin_fingerprint"] = fingerprints
	}
	return call[[]Alert](ctx, c, r)
}

func (q AlertQuery) request() request {
	query := url.Values{
		"active":      {strconv.FormatBool(q.Active)},
		"silenced":    {strconv.FormatBool(q.Silenced)},
		"inhibited":   {strconv.FormatBool(q.Inhibited)},
		"unprocessed": {strconv.FormatBool(q.Unprocessed)},
		"filter":      q.Filter,
		"receiver":    optional(q.Receiver),
	}
	return request{method: http.MethodGet, path: []string{rootV2, "alerts"}, query: query}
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

// Groups returns the alert groups, with the alerts that match all matchers in filter. The receiver
// argument is an anchored regular expression, or empty for all receivers.
//
// Unlike [Client.Alerts], Groups sets AlertStatus.MutedBy. Time intervals apply to routes, so an
// alert can be muted in one group and active in another.
func (c *Client) Groups(ctx context.Context, receiver string, filter []string) ([]AlertGroup, error) {
	return c.groups(ctx, receiver, url.Values{"filter": filter})
}

// GroupRows returns the rows of the web UI's list, for the alerts that match q. With unfold, each has one group.
func (c *Client) GroupRows(ctx context.Context, q AlertQuery, unfold bool) ([]apitypes.GroupRow, error) {
	r := q.request()
	r.path, r.query["unfold"] = []string{rootAdmin, "groups"}, []string{strconv.FormatBool(unfold)}
	list, err := call[struct{ Groups []apitypes.GroupRow }](ctx, c, r)
	return list.Groups, err
}

// MutedGroups is like [Client.Groups], but may omit the alerts that no time interval mutes in any group.
func (c *Client) MutedGroups(ctx context.Context, receiver string, filter []string) ([]AlertGroup, error) {
	return c.groups(ctx, receiver, url.Values{"filter": filter, "tocsin_only": {"muted"}})
}

func (c *Client) groups(ctx context.Context, receiver string, query url.Values) ([]AlertGroup, error) {
	query["receiver"] = optional(receiver)
	return call[[]AlertGroup](ctx, c, request{method: http.MethodGet, path: []string{rootV2, "alerts", "groups"}, query: query})
}
