package transport

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"
)

// Limits for HTTP responses.
const (
	// MaxHeaderBytes is the limit for http.Transport.MaxResponseHeaderBytes.
	MaxHeaderBytes = 64 << 10
	// maxBodyBytes applies to 2xx responses, some of which echo the message.
	maxBodyBytes = 512 << 10
	// maxErrorBodyBytes applies to all other responses, which are only quoted in errors.
	maxErrorBodyBytes = 32 << 10
	// bodyTimeout limits reading a body when the status has already decided the outcome.
	bodyTimeout = 2 * time.Second
)

var errBodyTimeout = errors.New("timed out reading the response")

// limitedBody is a response body with a size limit. Reading beyond the limit returns limitErr.
type limitedBody struct {
	io.ReadCloser
	remaining int
	limitErr  error
	// cancel cancels the request.
	cancel context.CancelCauseFunc
	// timer calls cancel after bodyTimeout. It may be nil.
	timer *time.Timer
}

// LimitedRoundTrip sends req through next, and limits the size of the response body. If the status
// alone decides the outcome, it also limits the time to read the body. That is always so for a
// status other than 2xx.
func LimitedRoundTrip(next http.RoundTripper, req *http.Request, statusDecides bool) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	resp, err := next.RoundTrip(req.WithContext(ctx))
	if err != nil || resp.Body == http.NoBody {
		cancel(nil)
		return resp, err
	}
	b := &limitedBody{ReadCloser: resp.Body, remaining: maxBodyBytes, limitErr: errResponseTooLong, cancel: cancel}
	if resp.StatusCode/100 != 2 {
		b.remaining = maxErrorBodyBytes
		b.limitErr = io.EOF
		statusDecides = true
	}
	if statusDecides {
		// Closing the body would not interrupt a Read at once: since Go 1.27, net/http first tries to
		// drain it.
		b.timer = time.AfterFunc(bodyTimeout, func() { cancel(errBodyTimeout) })
	}
	resp.Body = b
	return resp, nil
}

// Read implements io.Reader.
func (b *limitedBody) Read(p []byte) (int, error) {
	if b.remaining == 0 {
		return 0, b.limitErr
	}
	n, err := b.ReadCloser.Read(p[:min(len(p), b.remaining)])
	b.remaining -= n
	return n, err
}

// Close implements io.Closer.
func (b *limitedBody) Close() error {
	defer b.cancel(nil)
	if b.timer != nil {
		b.timer.Stop()
	}
	return b.ReadCloser.Close()
}
