package client

import (
	"context"
	"net/http"
	"net/url"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// JoinTokens holds a cluster's join policy and join tokens.
type JoinTokens struct {
	model.JoinPolicy
	Tokens []model.JoinToken `json:"tokens"`
}

// JoinTokens returns the join policy and the join tokens, without their secrets.
func (c *Client) JoinTokens(ctx context.Context) (JoinTokens, error) {
	return call[JoinTokens](ctx, c, request{method: http.MethodGet, path: raftPath("tokens")})
}

// CreateJoinToken creates a join token. Only this response contains its secret.
func (c *Client) CreateJoinToken(ctx context.Context, req apitypes.CreateJoinTokenRequest) (model.JoinToken, error) {
	return call[model.JoinToken](ctx, c, request{method: http.MethodPost, path: raftPath("tokens"), body: req})
}

// RevokeJoinToken revokes a join token and returns the remaining ones.
func (c *Client) RevokeJoinToken(ctx context.Context, id string) (JoinTokens, error) {
	return call[JoinTokens](ctx, c, request{method: http.MethodDelete, path: raftPath("tokens", url.PathEscape(id))})
}

// SetJoinRequirement sets what a node needs in order to join, and reports whether the setting changed.
func (c *Client) SetJoinRequirement(ctx context.Context, requirement model.Requirement) (changed bool, err error) {
	var out struct {
		Changed bool `json:"changed"`
	}
	err = c.do(ctx, request{method: http.MethodPut, path: raftPath("join-policy"), body: map[string]any{"require": requirement}}, &out)
	return out.Changed, err
}

// Join makes the node join a cluster. Repeat the call while the result is pending. The client must
// have a single address.
func (c *Client) Join(ctx context.Context, r model.JoinRequest) (model.JoinResult, error) {
	return call[model.JoinResult](ctx, c, request{method: http.MethodPost, path: raftPath("join"), body: r, singleNode: true})
}

// Security returns the state of the cluster key and the join policy.
func (c *Client) Security(ctx context.Context) (model.Security, error) {
	return call[model.Security](ctx, c, request{method: http.MethodGet, path: raftPath("security")})
}

// RotateKey starts a key rotation. Poll [Client.Security] to see when it has finished.
func (c *Client) RotateKey(ctx context.Context) (model.Security, error) {
	return call[model.Security](ctx, c, request{method: http.MethodPost, path: raftPath("keys", "rotate")})
}
