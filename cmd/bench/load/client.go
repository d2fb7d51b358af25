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

// Client makes requests over a bounded number of connections. It is safe for
// concurrent use. The caller must call Close.
type Client struct {
	connections int
	http        *http.Client
}

// requestTime bounds one request. Alertmanager takes seconds to list a large
// number of alerts.
const requestTime = time.Minute

// NewClient makes a client whose PostAll uses so many connections.
func NewClient(connections int) *Client {
	return &Client{connections: connections, http: &http.Client{
		Timeout:   requestTime,
		Transport: &http.Transport{MaxIdleConnsPerHost: 2 * connections},
	}}
}

// Close lets the connections go.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// PostAll posts each body once to url, over all connections.
// It stops at the first answer that is not 200.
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

// Get reads an answer to its last byte, and returns its size.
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
		return 0, fmt.Errorf("answer is %s: %s", resp.Status, text)
	}
	n, err := discard(resp.Body)
	if err != nil {
		return n, fmt.Errorf("read the answer: %w", err)
	}
	return n, nil
}

var buffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// discard reads in large pieces. With the 8 KiB of io.Discard, the reader would be what is measured.
func discard(r io.Reader) (int64, error) {
	buf := buffers.Get().(*[256 << 10]byte)
	defer buffers.Put(buf)
	return io.CopyBuffer(struct{ io.Writer }{io.Discard}, r, buf[:])
}
