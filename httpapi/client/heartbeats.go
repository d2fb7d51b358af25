package client

import (
	"context"
	"net/http"
	"net/url"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// Heartbeats returns the state of all heartbeats and pings.
func (c *Client) Heartbeats(ctx context.Context) (model.Heartbeats, error) {
	return call[model.Heartbeats](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "heartbeats"}})
}

// SendHeartbeat sends the named heartbeat.
func (c *Client) SendHeartbeat(ctx context.Context, name string) error {
	return c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "heartbeats", url.PathEscape(name)}}, nil)
}

// ForgetHeartbeat stops monitoring the selected sources of a heartbeat, and returns them.
func (c *Client) ForgetHeartbeat(ctx context.Context, name string, f apitypes.ForgetHeartbeatRequest) ([]model.Heartbeat, error) {
	return call[[]model.Heartbeat](ctx, c, request{
		method: http.MethodPost,
		path:   []string{rootAdmin, "heartbeats", url.PathEscape(name), "forget"},
		body:   f,
	})
}
