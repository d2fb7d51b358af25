package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"tocsin/httpapi/apitypes"
)

// Acks returns up to [apitypes.MaxLimit] acknowledgements, newest first.
func (c *Client) Acks(ctx context.Context) ([]apitypes.Ack, error) { return c.MatchingAcks(ctx, nil) }

// MatchingAcks returns the acknowledgements that cover an alert that matches all matchers, newest
// first.
func (c *Client) MatchingAcks(ctx context.Context, matchers []string) ([]apitypes.Ack, error) {
	var out apitypes.AckList
	query := url.Values{"filter": matchers, "limit": {strconv.Itoa(apitypes.MaxLimit)}}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "acks"}, query: query}, &out)
	return out.Acks, err
}

// AddAck acknowledges the firing alerts that req selects.
func (c *Client) AddAck(ctx context.Context, req apitypes.CreateAckRequest) (apitypes.Ack, error) {
	return call[apitypes.Ack](ctx, c, request{method: http.MethodPost, path: []string{rootAdmin, "acks"}, body: req})
}

// EndAck ends the acknowledgement with the given ID, and returns those that still cover one of its alerts.
func (c *Client) EndAck(ctx context.Context, id string) ([]apitypes.Ack, error) {
	out, err := call[apitypes.AckList](ctx, c, request{method: http.MethodDelete, path: []string{rootAdmin, "acks", url.PathEscape(id)}})
	return out.Remaining, err
}
