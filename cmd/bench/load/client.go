package load

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"net/http"
	"sync"
	"time"
)

// Client sends requests over a limited number of connections. It is safe for concurrent use. The
// caller must call Close.
type Client struct {
	connections int
	http        *http.Client
}

// requestTimeout is long because the servers may be overloaded for minutes.
const requestTimeout = 5 * time.Minute

// NewClient returns a client whose PostAll uses the given number of connections.
func NewClient(connections int) *Client {
	return &Client{connections: connections, http: &http.Client{
		Timeout:   requestTimeout,
		Transport: &http.Transport{MaxIdleConnsPerHost: 2 * connections},
	}}
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// PostAll posts each body to url, using all connections. It stops as soon as a request fails or
// gets a status other than 200.
func (c *Client) PostAll(ctx context.Context, url string, bodies iter.Seq[[]byte]) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	work := make(chan []byte)
	var wg sync.WaitGroup
	for range c.connections {
		wg.Go(func() {
			for b := range work {
				if err := c.Post(ctx, url, b); err != nil {
					cancel(err)
				}
			}
		})
	}
	for b := range bodies {
		if ctx.Err() != nil {
			break
		}
		work <- b
	}
	close(work)
	wg.Wait()
	return context.Cause(ctx)
}

// Post posts JSON to url.
func (c *Client) Post(ctx context.Context, url string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("post to %s: %w", url, err)
	}
	req.Header.Set("Content-Type", "application/json")
	if _, err := c.do(req); err != nil {
		return fmt.Errorf("post to %s: %w", url, err)
	}
	return nil
}

// Get reads the whole response and returns its size.
func (c *Client) Get(ctx context.Context, url string) (int64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, fmt.Errorf("get %s: %w", url, err)
	}
	return c.do(req)
}

func (c *Client) do(req *http.Request) (int64, error) {
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 512))
		return 0, fmt.Errorf("status %s: %s", resp.Status, text)
	}
	n, err := discard(resp.Body)
	if err != nil {
		return n, fmt.Errorf("read response: %w", err)
	}
	return n, nil
}

var buffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// discard drains r using a large buffer. With the 8 KiB buffer of io.Discard, reading the response
// would be the bottleneck of the benchmark.
func discard(r io.Reader) (int64, error) {
	buf := buffers.Get().(*[256 << 10]byte)
	defer buffers.Put(buf)
	return io.CopyBuffer(struct{ io.Writer }{io.Discard}, r, buf[:])
}
