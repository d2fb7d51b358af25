package transport

import (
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

// limitedBody is a response body with a size limit. Reading beyond the limit returns limitErr.
type limitedBody struct {
	io.ReadCloser
	remaining int
	limitErr  error
	// timer closes the body after bodyTimeout. It may be nil.
	timer *time.Timer
}

// LimitBody limits the size of the response body. If the status alone decides the outcome, it also
// limits the time to read the body. That is always so for a status other than 2xx.
func LimitBody(resp *http.Response, statusDecides bool) {
	if resp.Body == http.NoBody {
		return
	}
	b := &limitedBody{ReadCloser: resp.Body, remaining: maxBodyBytes, limitErr: errResponseTooLong}
	if resp.StatusCode/100 != 2 {
		b.remaining = maxErrorBodyBytes
		b.limitErr = io.EOF
		statusDecides = true
	}
	if statusDecides {
		b.timer = time.AfterFunc(bodyTimeout, func() { _ = b.ReadCloser.Close() })
	}
	resp.Body = b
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
	if b.timer != nil {
		b.timer.Stop()
	}
	return b.ReadCloser.Close()
}
