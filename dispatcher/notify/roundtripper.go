package notify

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	commoncfg "github.com/prometheus/common/config"
)

// idempotencyKey is the header that carries the delivery ID.
const idempotencyKey = "Idempotency-Key"

// roundTripper wraps the transport of an integration. It adds the delivery ID, records and limits
// responses, and checks redirects.
type roundTripper struct {
	next http.RoundTripper
	// addsIdempotencyKey adds the delivery ID as a header.
	addsIdempotencyKey bool
	// statusInBody is set if a response's real status may be in its body.
	statusInBody bool
	// queryAsForm moves the query parameters to a form body.
	queryAsForm bool
	// hasButtons is set if the service supports buttons.
	hasButtons bool
	// jsonAsForm converts a JSON body to a form.
	jsonAsForm bool
	// updatesByPut is set if PUT requests are optional updates that follow an accepted message.
	updatesByPut bool
	// followsRedirects allows the redirects that checkRedirect accepts.
	followsRedirects bool
	// isTeam marks the requests as those of a team's receiver; see IsFromTeam.
	isTeam bool
	// statusDecides is set if the notifier ignores the body of a 2xx response.
	statusDecides bool
	// oauth2 is set if a request may wait for an OAuth 2.0 token. That wait ignores the request's
	// context.
	oauth2 bool
	// current points to the attempt that is in progress. It is needed for notifiers that do not
	// pass their context on to the request. It stays nil unless the notifier serializes its sends.
	current *atomic.Pointer[attempt]
}

// wrapTransport installs a roundTripper for the named integration type in n.client, and returns it.
func (n *notifier) wrapTransport(name string, settings *commoncfg.HTTPClientConfig) *roundTripper {
	limitHeaders(n.client.Transport)
	r := &roundTripper{
		next: n.client.Transport, current: &n.current,
		updatesByPut: name == "opsgenie", hasButtons: name == "slack" || name == "telegram",
		statusInBody: name == "msteams", queryAsForm: name == "pushover", statusDecides: !readsBody(name), oauth2: settings.OAuth2 != nil,
	}
	// Pushover follows no redirects, because the client would repeat the request without the form
	// body that asForm added.
	r.followsRedirects = settings.FollowRedirects && !r.queryAsForm
	n.client.Transport, n.transport, n.cachesToken = r, r, r.oauth2 || name == "wechat"
	n.tokenKeptUntil = time.Now().Add(minTokenTTL)
	return r
}

// RoundTrip implements http.RoundTripper.
func (r *roundTripper) RoundTrip(req *http.Request) (*http.Response, error) {
	if r.isTeam {
		req = withTeamMarker(req)
	}
	if r.jsonAsForm && req.Body != nil { // a redirect may have dropped the body
		var err error
		if req, err = jsonToForm(req); err != nil {
			return nil, err
		}
	}
	att := attemptFrom(req.Context())
	if att == nil {
		if att = r.current.Load(); att == nil {
			return r.next.RoundTrip(req)
		}
		// Attach the attempt's context, so that the request is canceled with it.
		req = req.WithContext(att.ctx)
	}
	if r.updatesByPut && req.Method == http.MethodPut {
		att.updating.Store(true)
		ctx, cancel := optionalContext(req.Context())
		context.AfterFunc(att.ctx, cancel) // the body is read after RoundTrip returns
		req = req.WithContext(ctx)
	}
	req = att.guard(req) // a copy: a round tripper must not modify its argument
	if r.addsIdempotencyKey && att.deliveryID != "" {
		req.Header = req.Header.Clone()
		req.Header.Set(idempotencyKey, att.deliveryID)
	}
	if r.hasButtons {
		req = addButtons(req)
	}
	if r.queryAsForm {
		req = asForm(req)
	}
	if ctx := req.Context(); r.oauth2 && att.abort != nil && !isOptional(ctx) {
		// The token request ignores this request's context. When that context ends, for example at
		// the configured timeout, abort the whole attempt. That closes its connections, and so ends
		// the token request.
		defer context.AfterFunc(ctx, func() { att.abort(context.Cause(ctx)) })()
	}
	resp, err := r.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	limitBody(resp, r.statusDecides)
	if r.statusInBody {
		if err := applyBodyStatus(resp); err != nil {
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

// asForm moves the query parameters of a Pushover request to its body, because most servers limit
// URLs to about 8,000 bytes, and because URLs get logged. It also trims the credentials, which may
// come from files that end with a newline.
func asForm(req *http.Request) *http.Request {
	values := req.URL.Query()
	for _, key := range []string{"token", "user"} {
		values.Set(key, strings.TrimSpace(values.Get(key)))
	}
	req = withForm(req, values)
	req.URL.RawQuery = ""
	return req
}

// teamsErrorStatus matches an error status in the response body of a Microsoft Teams webhook. Such
// a webhook responds with 200 even if it fails to pass the message on.
var teamsErrorStatus = regexp.MustCompile(`endpoint returned HTTP error (\d{3})`)

// applyBodyStatus replaces the status of resp with the one reported in its body, if any.
func applyBodyStatus(resp *http.Response) error {
	const maxPrefixBytes = 4096
	prefix, err := io.ReadAll(io.LimitReader(resp.Body, maxPrefixBytes))
	if err != nil && resp.StatusCode/100 == 2 {
		return err
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(prefix), resp.Body), resp.Body}
	if found := teamsErrorStatus.FindSubmatch(prefix); found != nil {
		resp.StatusCode, _ = strconv.Atoi(string(found[1])) // three digits
	}
	return nil
}
