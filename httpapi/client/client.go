package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	json "github.com/go-json-experiment/json/v1" // like encoding/json, but decodes a long listing in half the time
)

// Client calls the API of a Tocsin cluster. It is safe for concurrent use.
type Client struct{ failover failover }

// Options configures a [Client].
type Options struct {
	// Transport defaults to http.DefaultTransport. It is not used for Unix sockets.
	Transport http.RoundTripper
	// Token is the secret of an API token. If it is empty, requests are anonymous.
	Token string
}

// Base paths of Alertmanager's API and of Tocsin's own.
const (
	rootV2    = "api/v2"
	rootAdmin = "api/tocsin/v1"
)

// maxResponseBytes limits how much of a JSON response is read.
const maxResponseBytes = 256 << 20

// New returns a client for one or more comma-separated addresses.
//
// An address is host:port, an http or https URL, or unix:///PATH for the admin socket. A URL may
// include a route prefix, and user:password@ for basic authentication.
//
// Calls that act on one node, such as Reload, need a single address. As an exception, they use the
// first of several addresses if it is an admin socket.
func New(address string, o Options) (*Client, error) {
	c := &Client{}
	for addr := range strings.SplitSeq(address, ",") {
		n, err := newNode(strings.TrimSpace(addr), o)
		if err != nil {
			return nil, err
		}
		c.failover.nodes = append(c.failover.nodes, n)
	}
	return c, nil
}

// request describes one API call.
type request struct {
	method string
	path   []string
	query  url.Values
	body   any // encoded as JSON unless nil
	// stream is a raw body, used instead of body.
	stream io.Reader
	// singleNode is set if the call acts on the node that receives it, as a reload does. Such a
	// call must not fail over to another node.
	singleNode bool
	// consistent makes the node catch up with the leader before it serves a GET.
	consistent bool
}

// optional returns the values of a query parameter that is omitted if v is zero.
func optional[T string | uint64 | bool](v T) []string {
	var zero T
	if v == zero {
		return nil
	}
	return []string{fmt.Sprint(v)}
}

// optionalTime is like optional for a time, which it writes in UTC.
func optionalTime(t time.Time, layout string) []string {
	if t.IsZero() {
		return nil
	}
	return []string{t.UTC().Format(layout)}
}

// call sends r and decodes the response as a T.
func call[T any](ctx context.Context, c *Client, r request) (T, error) {
	var out T
	err := c.do(ctx, r, &out)
	return out, err
}

// do sends r and decodes the response into result. If result is nil, the response body is
// discarded. A *string receives the body as it is.
func (c *Client) do(ctx context.Context, r request, result any) error {
	resp, err := c.failover.send(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return c.failover.current().transportError(r, err)
	}
	if resp.StatusCode >= 300 {
		return responseError(resp, body)
	}
	if result == nil {
		return nil
	}
	if text, ok := result.(*string); ok {
		*text = string(body)
		return nil
	}
	if err := json.Unmarshal(body, result); err != nil {
		return fmt.Errorf("decode response from %s: %w\nHint: check that the address is a Tocsin node", c.Address(), err)
	}
	return nil
}

// Address returns the address of the node that responded most recently, with any password redacted.
func (c *Client) Address() string { return c.failover.current().displayAddress }
