package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"tocsin/httpapi/apitypes"
)

// Config is a version of the configuration; 0 is the active one.
func (c *Client) Config(ctx context.Context, rev uint64) (apitypes.ConfigVersion, error) {
	path := []string{rootAdmin, "config"}
	if rev != 0 {
		path = append(path, strconv.FormatUint(rev, 10))
	}
	var out apitypes.ConfigVersion
	err := c.do(ctx, request{method: http.MethodGet, path: path}, &out)
	return out, err
}

// ConfigHistory are the newest versions, newest first.
func (c *Client) ConfigHistory(ctx context.Context, limit int) ([]apitypes.ConfigVersion, error) {
	var out struct {
		Versions []apitypes.ConfigVersion `json:"versions"`
	}
	query := url.Values{"limit": {strconv.Itoa(limit)}}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "config", "history"}, query: query}, &out)
	return out.Versions, err
}

// reloadFailed is how a node begins to say why a reload failed, as Alertmanager does.
const reloadFailed = "failed to reload config: "

// Reload has the node read its configuration file, and returns when it runs what
// the file says. The error is why it does not.
func (c *Client) Reload(ctx context.Context) error {
	err := c.do(ctx, request{method: http.MethodPost, path: []string{"-", "reload"}, one: true}, nil)
	var refused *Error
	if errors.As(err, &refused) {
		refused.Message = strings.TrimPrefix(refused.Message, reloadFailed)
		if refused.Status == http.StatusConflict {
			refused.Next = "" // the message has it
		}
	}
	return err
}

// ApplyConfig has the cluster run a configuration.
func (c *Client) ApplyConfig(ctx context.Context, p apitypes.ConfigProposal) (apitypes.ConfigVersion, error) {
	var out apitypes.ConfigVersion
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "config"}, body: p}, &out)
	return out, err
}

// DiffConfig compares two versions; from 0 is the one before to, to 0 the
// active one.
func (c *Client) DiffConfig(ctx context.Context, from, to uint64) (apitypes.ConfigDiff, error) {
	query := url.Values{}
	for name, rev := range map[string]uint64{"from": from, "to": to} {
		if rev != 0 {
			query.Set(name, strconv.FormatUint(rev, 10))
		}
	}
	var out apitypes.ConfigDiff
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "config", "diff"}, query: query}, &out)
	return out, err
}

// Routes is the routing tree of a version; 0 is the active one.
func (c *Client) Routes(ctx context.Context, rev uint64) (apitypes.Route, error) {
	var out struct {
		Route apitypes.Route `json:"route"`
	}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "config", "routes"}, query: revQuery(rev)}, &out)
	return out.Route, err
}

// TestRoutes says where an alert with these labels, each name=value, goes by a
// version; 0 is the active one.
func (c *Client) TestRoutes(ctx context.Context, rev uint64, labels []string) (apitypes.RouteTestResult, error) {
	query := revQuery(rev)
	query["label"] = labels
	var out apitypes.RouteTestResult
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "config", "routes", "test"}, query: query}, &out)
	return out, err
}

func revQuery(rev uint64) url.Values {
	query := url.Values{}
	if rev != 0 {
		query.Set("rev", strconv.FormatUint(rev, 10))
	}
	return query
}

// PlanConfig says what a proposal would change, and changes nothing.
func (c *Client) PlanConfig(ctx context.Context, p apitypes.ConfigProposal) (apitypes.ConfigPlan, error) {
	var out apitypes.ConfigPlan
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "config", "plan"}, body: p}, &out)
	return out, err
}
