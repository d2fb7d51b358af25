package client

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"tocsin/httpapi/apitypes"
)

// Config returns version rev of the configuration, or the active version if rev is 0.
func (c *Client) Config(ctx context.Context, rev uint64) (apitypes.ConfigVersion, error) {
	path := []string{rootAdmin, "config"}
	if rev != 0 {
		path = append(path, strconv.FormatUint(rev, 10))
	}
	return call[apitypes.ConfigVersion](ctx, c, request{method: http.MethodGet, path: path})
}

// ExportConfig returns the original files of version rev, or of the active version if rev is 0. It
// needs a quorum unless stale is set.
func (c *Client) ExportConfig(ctx context.Context, rev uint64, stale bool) (apitypes.ConfigFiles, error) {
	query := url.Values{"rev": {strconv.FormatUint(rev, 10)}, "stale": {strconv.FormatBool(stale)}}
	return call[apitypes.ConfigFiles](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "config", "export"}, query: query})
}

// ConfigHistory returns the most recent versions, newest first, up to the given limit. The
// versions' files are omitted.
func (c *Client) ConfigHistory(ctx context.Context, limit int) ([]apitypes.ConfigVersion, error) {
	var out struct {
		Versions []apitypes.ConfigVersion `json:"versions"`
	}
	query := url.Values{"limit": {strconv.Itoa(limit)}}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "config", "history"}, query: query}, &out)
	return out.Versions, err
}

// reloadErrorPrefix is the prefix of a reload error, as in Alertmanager.
const reloadErrorPrefix = "failed to reload config: "

// Reload makes the node reload its configuration file. It returns a line for each file that was
// left out, and one that starts with "Warning: " for each file that went back to an earlier text. The
// client must have a single address.
func (c *Client) Reload(ctx context.Context) (leftOut string, err error) {
	leftOut, err = call[string](ctx, c, request{method: http.MethodPost, path: []string{"-", "reload"}, singleNode: true})
	var apiErr *Error
	if errors.As(err, &apiErr) {
		apiErr.Message = strings.TrimPrefix(apiErr.Message, reloadErrorPrefix)
		if apiErr.Status == http.StatusConflict {
			apiErr.Hint = "" // the message already contains the fix
		}
	}
	return strings.TrimSpace(leftOut), err
}

// ApplyConfig applies p to all nodes and returns the active version. If p is invalid, the [Error]
// lists its problems.
func (c *Client) ApplyConfig(ctx context.Context, p apitypes.ConfigProposal) (apitypes.ConfigVersion, error) {
	return call[apitypes.ConfigVersion](ctx, c, request{method: http.MethodPost, path: []string{rootAdmin, "config"}, body: p})
}

// DiffConfig compares two versions. A toRev of 0 selects the active version, and a fromRev of 0
// selects the predecessor of toRev.
func (c *Client) DiffConfig(ctx context.Context, fromRev, toRev uint64) (apitypes.ConfigDiff, error) {
	query := url.Values{"from": optional(fromRev), "to": optional(toRev)}
	return call[apitypes.ConfigDiff](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "config", "diff"}, query: query})
}

// Routes returns the routing tree of version rev, or of the active version if rev is 0.
func (c *Client) Routes(ctx context.Context, rev uint64) (apitypes.Route, error) {
	var out struct {
		Route apitypes.Route `json:"route"`
	}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "config", "routes"}, query: revQuery(rev)}, &out)
	return out.Route, err
}

// TestRoutes returns the routes that match an alert with the given labels. It uses version rev of
// the configuration, or the active version if rev is 0. Unless at is zero, it also applies the
// routes' time intervals at that time.
func (c *Client) TestRoutes(ctx context.Context, rev uint64, labels map[string]string, at time.Time) (apitypes.RouteTestResult, error) {
	query := revQuery(rev)
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		query.Add("label", name+"="+labels[name])
	}
	if !at.IsZero() {
		query.Set("at", at.Format(time.RFC3339))
	}
	return call[apitypes.RouteTestResult](ctx, c, request{
		method: http.MethodGet,
		path:   []string{rootAdmin, "config", "routes", "test"},
		query:  query,
	})
}

func revQuery(rev uint64) url.Values { return url.Values{"rev": optional(rev)} }

// PlanConfig returns the effect that applying p would have. It changes nothing. filter selects the groups for messages.
func (c *Client) PlanConfig(ctx context.Context, p apitypes.ConfigProposal, messages bool, filter []string) (apitypes.ConfigPlan, error) {
	query := url.Values{"messages": {strconv.FormatBool(messages)}, "filter": filter}
	return call[apitypes.ConfigPlan](ctx, c, request{
		method: http.MethodPost,
		path:   []string{rootAdmin, "config", "plan"},
		query:  query,
		body:   p,
	})
}
