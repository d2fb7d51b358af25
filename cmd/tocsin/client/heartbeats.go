package client

import (
	"context"
	"net/http"
	"net/url"

	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
)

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
func (c *Client) ForgetHeartbeat(ctx context.Context, name string, f admin.Forget) ([]model.Heartbeat, error) {
	var out []model.Heartbeat
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "heartbeats", url.PathEscape(name), "forget"}, body: f}, &out)
	return out, err
}
