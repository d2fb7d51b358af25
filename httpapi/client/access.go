package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"tocsin/httpapi/apitypes"
)

type tokenList struct {
	Tokens []apitypes.Token `json:"tokens"`
}

// Tokens returns the API tokens, without their secrets.
func (c *Client) Tokens(ctx context.Context) ([]apitypes.Token, error) {
	var out tokenList
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "tokens"}}, &out)
	return out.Tokens, err
}

// CreateToken creates an API token. Only this response contains its secret.
func (c *Client) CreateToken(ctx context.Context, req apitypes.CreateTokenRequest) (apitypes.Token, error) {
	return call[apitypes.Token](ctx, c, request{method: http.MethodPost, path: []string{rootAdmin, "tokens"}, body: req})
}

// RevokeToken revokes the named API token.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootAdmin, "tokens", url.PathEscape(name)}}, nil)
}

// AuditQuery filters the audit log. Empty fields match everything. To fetch the next page, set
// Before to the sequence number of the last entry received. Limit is required, and ranges from 1 to
// [apitypes.MaxLimit].
type AuditQuery struct {
	Who, Action, Target string
	Since, Until        time.Time
	Before              uint64
	Limit               int
}

// Audit returns the audit log entries that match q, newest first.
func (c *Client) Audit(ctx context.Context, q AuditQuery) ([]apitypes.AuditEntry, error) {
	query := url.Values{
		"who": optional(q.Who), "action": optional(q.Action), "target": optional(q.Target),
		"since": optionalTime(q.Since, time.RFC3339), "until": optionalTime(q.Until, time.RFC3339),
		"before": optional(q.Before), "limit": {strconv.Itoa(q.Limit)},
	}
	var out struct {
		Audit []apitypes.AuditEntry `json:"audit"`
	}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "audit"}, query: query}, &out)
	return out.Audit, err
}
