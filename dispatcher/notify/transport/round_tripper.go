package transport

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"
)

// IdempotencyKey is the header that carries the delivery ID.
const IdempotencyKey = "Idempotency-Key"

// RoundTripper wraps the transport of an integration. It adds the delivery ID, records and limits
// responses, and checks redirects.
type RoundTripper struct {
	// Next is the transport that makes the requests.
	Next http.RoundTripper
	// AddsIdempotencyKey adds the delivery ID as a header.
	AddsIdempotencyKey bool
	// EditRequest, if set, returns the request to send in place of its argument, which it must not
	// modify.
	EditRequest func(*http.Request) (*http.Request, error)
	// EditResponse, if set, may modify a response before it is recorded.
	EditResponse func(*http.Response) error
	// UpdatesByPut is set if PUT requests are optional updates that follow an accepted message.
	UpdatesByPut bool
	// FollowsRedirects allows the redirects that checkRedirect accepts.
	FollowsRedirects bool
	// IsTeam marks the requests as those of a team's receiver; see IsFromTeam.
	IsTeam bool
	// StatusDecides is set if the notifier ignores the body of a 2xx response.
	StatusDecides bool
	// OAuth2 is set if a request may wait for an OAuth 2.0 token. That wait ignores the request's
	// context.
	OAuth2 bool
	// Current points to the attempt that is in progress. It is needed for notifiers that do not
	// pass their context on to the request. It stays nil unless the notifier serializes its sends.
	Current *atomic.Pointer[Attempt]
}

// RoundTrip implements http.RoundTripper.
func (r *RoundTripper) RoundTrip(req *http.Request) (*http.Response, error) {
	if r.IsTeam {
		req = WithTeamMarker(req)
	}
	att := AttemptFrom(req.Context())
	if att == nil {
		att = r.Current.Load()
		if att == nil {
			return r.Next.RoundTrip(req)
		}
		// Attach the attempt's context, so that the request is canceled with it.
		req = req.WithContext(att.ctx)
	}
	att.Rendered()
	if r.UpdatesByPut && req.Method == http.MethodPut {
		att.updating.Store(true)
		ctx, cancel := optionalContext(req.Context())
		context.AfterFunc(att.ctx, cancel) // the body is read after RoundTrip returns
		req = req.WithContext(ctx)
	}
	req = att.guard(req) // a copy: a round tripper must not modify its argument
	if r.AddsIdempotencyKey && att.DeliveryID != "" {
		req.Header = req.Header.Clone()
		req.Header.Set(IdempotencyKey, att.DeliveryID)
	}
	if r.EditRequest != nil {
		var err error
		if req, err = r.EditRequest(req); err != nil {
			return nil, err
		}
	}
	if ctx := req.Context(); r.OAuth2 && att.Abort != nil && !isOptional(ctx) {
		// The token request ignores this request's context. When that context ends, for example at
		// the configured timeout, abort the whole attempt. That closes its connections, and so ends
		// the token request.
		defer context.AfterFunc(ctx, func() { att.Abort(context.Cause(ctx)) })()
	}
	resp, err := LimitedRoundTrip(r.Next, req, r.StatusDecides)
	if err != nil {
		return nil, err
	}
	if r.EditResponse != nil {
		if err := r.EditResponse(resp); err != nil {
			_ = resp.Body.Close() // err is the error to report
			return nil, err
		}
	}
	att.recordResponse(resp, time.Now())
	if err := r.checkRedirect(req, resp); err != nil {
		att.redirectRefused.Store(true)
		return nil, err // the attempt closes the body
	}
	return resp, nil
}
