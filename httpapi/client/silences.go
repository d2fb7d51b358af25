package client

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"tocsin/httpapi/apitypes"
)

// Silence is a silence in the v2 API.
type Silence = apitypes.Silence

// Matcher is a matcher of a Silence.
type Matcher = apitypes.Matcher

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

// PutSilence creates a silence, or updates it if s.ID is set, and returns its ID. Some updates,
// such as a change of matchers, replace the silence with a new one, which has a new ID.
func (c *Client) PutSilence(ctx context.Context, s Silence) (string, error) {
	s.Status, s.UpdatedAt = nil, time.Time{}
	var out struct {
		SilenceID string `json:"silenceID"`
	}
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootV2, "silences"}, body: s}, &out)
	return out.SilenceID, err
}

// SilenceMatchers returns the matchers that a new silence would have if the caller created it with
// the given ones. The node adds those of the caller's team.
func (c *Client) SilenceMatchers(ctx context.Context, matchers []string) ([]string, error) {
	var out apitypes.SilenceMatchers
	err := c.do(ctx, request{
		method: http.MethodGet,
		path:   []string{rootAdmin, "silences", "matchers"},
		query:  url.Values{"filter": matchers},
	}, &out)
	return out.Matchers, err
}

// ExpireSilence expires the silence with the given ID.
func (c *Client) ExpireSilence(ctx context.Context, id string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootV2, "silence", url.PathEscape(id)}}, nil)
}

// ChangeSilences checks all changes of a batch, and then applies them. A dry run needs only the viewer role.
func (c *Client) ChangeSilences(ctx context.Context, b apitypes.SilenceBatch) (apitypes.SilenceBatchResult, error) {
	path := []string{rootAdmin, "silences"}
	if b.DryRun {
		path = append(path, "plan")
	}
	return call[apitypes.SilenceBatchResult](ctx, c, request{method: http.MethodPost, path: path, body: b})
}

// SilenceEffect returns a summary of the alerts that a silence matches.
func (c *Client) SilenceEffect(ctx context.Context, id string) (apitypes.SilenceEffect, error) {
	return call[apitypes.SilenceEffect](ctx, c, request{
		method: http.MethodGet,
		path:   []string{rootAdmin, "silences", url.PathEscape(id), "effect"},
	})
}
