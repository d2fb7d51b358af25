package client

import (
	"context"
	"net/http"
	"net/url"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// Receiver identifies a receiver by name.
type Receiver struct {
	Name string `json:"name"`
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
// If an integration fails, the failure is reported in its result rather than as an error.
func (c *Client) TestReceiver(ctx context.Context, name string, test apitypes.TestReceiverRequest) ([]apitypes.TestResult, error) {
	var out struct {
		Results []apitypes.TestResult `json:"results"`
	}
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "receivers", url.PathEscape(name), "test"}, body: test}, &out)
	return out.Results, err
}

// Messages returns what the firing groups that have a matching alert would send now.
func (c *Client) Messages(ctx context.Context, filter []string) (model.MessagePreview, error) {
	return call[model.MessagePreview](ctx, c, request{
		method: http.MethodGet,
		path:   []string{rootAdmin, "messages"},
		query:  url.Values{"filter": filter},
	})
}
