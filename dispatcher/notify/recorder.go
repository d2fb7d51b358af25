package notify

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/tracing"
)

// idempotencyKey is the header that carries the delivery ID.
const idempotencyKey = "Idempotency-Key"

// recorder is the round tripper before all of an integration's requests. It adds
// the delivery ID, notes and limits the responses, and refuses redirects that lose the message.
type recorder struct {
	// traced is next below Alertmanager's layer for tracing. That layer doubles the cost of a
	// request even if nothing is traced, so it is used only while something is.
	next, traced http.RoundTripper
	// header adds Idempotency-Key.
	header bool
	// inBody: an answer may have its true status in its body.
	inBody bool
	// form sends what is in the query of an address as a form.
	form bool
	// redirects allows those that keep the message.
	redirects bool
	// statusDecides is set if the notifier ignores the body of a 2xx response.
	statusDecides bool
	// oauth2 is set if a request may wait for a token, which ignores the request's context.
	oauth2 bool
	// current is the exchange of requests that come without one, because their
	// notifier drops its context. It is set only while sends take turns.
	current *atomic.Pointer[exchange]
}

// record puts a recorder before the requests of n.client. name is the integration's type.
func (n *notifier) record(name string, settings *commoncfg.HTTPClientConfig) *recorder {
	limitHeaders(n.client.Transport)
	r := &recorder{
		next: untraced(n.client.Transport), traced: n.client.Transport, current: &n.current,
		inBody: name == "msteams", form: name == "pushover", statusDecides: !readsBody(name), oauth2: settings.OAuth2 != nil,
	}
	// The client would repeat a request to Pushover without its form.
	r.redirects = settings.FollowRedirects && !r.form
	n.client.Transport, n.keepsToken = r, r.oauth2 || name == "wechat"
	return r
}

// untraced returns what is below the layer for tracing; rt if it finds none. As with clientOf,
// there is no option for that, and a test fails if the field changes.
func untraced(rt http.RoundTripper) http.RoundTripper {
	if v := reflect.ValueOf(rt); v.Type().String() == "*otelhttp.Transport" {
		if f := v.Elem().FieldByName("rt"); f.IsValid() {
			if below, ok := readable(f).Interface().(http.RoundTripper); ok {
				return below
			}
		}
	}
	return rt
}

// RoundTrip implements http.RoundTripper.
func (r *recorder) RoundTrip(req *http.Request) (*http.Response, error) {
	next := r.next
	if tracing.Enabled() {
		next = r.traced
	}
	x := exchangeOf(req.Context())
	if x == nil {
		if x = r.current.Load(); x == nil {
			return next.RoundTrip(req)
		}
		// With the context of the send the request ends when the send must.
		req = req.WithContext(x.ctx)
	}
	req = x.guard(req) // a copy: a round tripper must not change the request that it is given
	if r.header && x.id != "" {
		req.Header = req.Header.Clone()
		req.Header.Set(idempotencyKey, x.id)
	}
	if r.form {
		req = asForm(req)
	}
	if ctx := req.Context(); r.oauth2 && x.giveUp != nil {
		// Giving up closes the connections, which ends the token request at the configured timeout.
		defer context.AfterFunc(ctx, func() { x.giveUp(context.Cause(ctx)) })()
	}
	resp, err := next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	limitBody(resp, r.statusDecides)
	if r.inBody {
		if err := statusInBody(resp); err != nil {
			_ = resp.Body.Close() // the error that matters is err
			return nil, err
		}
	}
	x.note(resp, time.Now())
	if err := r.checkRedirect(req, resp); err != nil {
		return nil, err // the exchange closes the body
	}
	return resp, nil
}

// asForm has the parameters of a request to Pushover in its body. An address has room for
// 8,000 bytes at most servers, and is written down on the way. The keys may come from files
// that end with a line break.
func asForm(req *http.Request) *http.Request {
	values := req.URL.Query()
	for _, key := range []string{"token", "user"} {
		values.Set(key, strings.TrimSpace(values.Get(key)))
	}
	form, query := req.Clone(req.Context()), values.Encode()
	form.URL.RawQuery = ""
	form.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	form.ContentLength = int64(len(query))
	form.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(query)), nil }
	form.Body = io.NopCloser(strings.NewReader(query))
	return form
}

// failedInTeams finds the status in what a webhook of Teams answers, with the status
// 200, to a message that did not get further than that webhook.
var failedInTeams = regexp.MustCompile(`endpoint returned HTTP error (\d{3})`)

// statusInBody gives an answer the status that its body tells.
func statusInBody(resp *http.Response) error {
	const most = 4096
	start, err := io.ReadAll(io.LimitReader(resp.Body, most))
	if err != nil && resp.StatusCode/100 == 2 {
		return err
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), resp.Body), resp.Body}
	if found := failedInTeams.FindSubmatch(start); found != nil {
		resp.StatusCode, _ = strconv.Atoi(string(found[1])) // three digits
	}
	return nil
}
