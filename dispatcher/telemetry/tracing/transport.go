package tracing

import (
	"net/http"
	"sync"

	upstream "github.com/prometheus/alertmanager/tracing"
)

// Transport returns a round tripper that traces the requests to next while tracing is on.
// Alertmanager's own doubles the cost of a request even if tracing is off.
func Transport(next http.RoundTripper) http.RoundTripper {
	return &transport{plain: next, traced: sync.OnceValue(func() http.RoundTripper { return upstream.Transport(next) })}
}

type transport struct {
	plain  http.RoundTripper
	traced func() http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if Enabled() {
		return t.traced().RoundTrip(req)
	}
	return t.plain.RoundTrip(req)
}
