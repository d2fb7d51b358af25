package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// Client calls the API of a Tocsin cluster. It is safe for concurrent use.
type Client struct{ failover failover }

// failover selects the node for each request.
type failover struct {
	nodes []*node
	// index is the position in nodes of the node that responded last.
	at atomic.Int32
}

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
const maxAnswer = 256 << 20

// New returns a client for one or more comma-separated addresses.
//
// An address is host:port, an http or https URL, or unix:///PATH for the admin socket. A URL may
// include a route prefix, and user:password@ for basic authentication.
func New(address string, o Options) (*Client, error) {
	c := &Client{}
	for one := range strings.SplitSeq(address, ",") {
		n, err := newNode(strings.TrimSpace(one), o)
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
	// singleNode is set if the call acts on the node itself, so failover would be wrong.
	one bool
	// consistent makes the node catch up with the leader before it serves a GET.
	consistent bool
}

// call sends r and decodes the response as a T.
func call[T any](ctx context.Context, c *Client, r request) (T, error) {
	var out T
	err := c.do(ctx, r, &out)
	return out, err
}

// do sends r and decodes the response into out, unless out is nil.
func (c *Client) do(ctx context.Context, r request, out any) error {
	resp, err := c.failover.send(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return c.failover.current().unreachable(r, err)
	}
	if resp.StatusCode >= 300 {
		return refusal(resp, body)
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(body, out); err != nil {
		return fmt.Errorf("decode response from %s: %w\nHint: check that the address is a Tocsin node", c.Address(), err)
	}
	return nil
}

// Address returns the address of the node that responded last, with any password redacted.
func (c *Client) Address() string { return c.failover.current().shown }

// pingTimeout limits how long failover waits for one node before it tries the next.
const patience = time.Second

// ErrSingleAddress is returned by calls that act on one node if the client has several addresses.
var ErrOneNode = errors.New("this command acts on one node, but several addresses were given\nHint: pass a single --address")

func (f *failover) current() *node { return f.nodes[f.at.Load()] }

// send sends r to the current node, or to the next one that responds. Only reads are retried on
// another node: the outcome of an interrupted write is unknown, and repeating it could create a
// second silence.
func (f *failover) send(ctx context.Context, r request) (*http.Response, error) {
	if len(f.nodes) == 1 {
		return f.nodes[0].send(ctx, r)
	}
	if r.one {
		return nil, ErrOneNode
	}
	for range f.nodes {
		if err := f.choose(ctx, r.method != http.MethodGet || r.consistent); err != nil {
			return nil, err
		}
		resp, err := f.current().send(ctx, r)
		if err == nil || r.method != http.MethodGet || ctx.Err() != nil {
			return resp, err
		}
		f.at.Store((f.at.Load() + 1) % int32(len(f.nodes)))
	}
	return nil, f.silent(nil)
}

// selectNode makes the first responding node current, starting with the current one. For a write,
// it prefers a node that has a quorum.
func (f *failover) choose(ctx context.Context, write bool) error {
	first, found := int(f.at.Load()), -1
	var why []error
	for i := range f.nodes {
		at := (first + i) % len(f.nodes)
		quorum, err := f.nodes[at].ping(ctx)
		if err != nil {
			why = append(why, err)
			continue
		}
		if found < 0 || quorum {
			found = at
		}
		if quorum || !write {
			break
		}
	}
	if found < 0 {
		return f.silent(why)
	}
	f.at.Store(int32(found))
	return nil
}

// ping reports whether the node has a quorum. It fails if the node does not respond.
func (n *node) ping(ctx context.Context) (quorum bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	req, err := n.build(ctx, request{method: http.MethodGet, path: []string{"-", "quorum"}})
	if err != nil {
		return false, err
	}
	resp, err := n.http.Do(req)
	if err != nil {
		return false, fmt.Errorf("%s (%w)", n.shown, reasonOf(err))
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK, nil
}

// noNodeError returns the error for a request that no node responded to.
func (f *failover) silent(why []error) error {
	var tried []string
	for _, err := range why {
		tried = append(tried, err.Error())
	}
	if len(tried) == 0 {
		for _, n := range f.nodes {
			tried = append(tried, n.shown+" (connection lost)")
		}
	}
	return fmt.Errorf("no node responded; tried %s\nHint: start one of them, or select another node with --address or TOCSIN_ADDRESS", strings.Join(tried, ", "))
}

// node is the endpoint at one address.
type node struct {
	base  *url.URL
	http  *http.Client
	token string
	// displayAddress is the address with any password redacted.
	shown string
}

// ErrInvalidAddress is wrapped by the errors of [New] and [ParseAddress].
var ErrAddress = errors.New("not an address such as http://127.0.0.1:9093")

const socketScheme = "unix://"

func newNode(address string, o Options) (*node, error) {
	if path, ok := strings.CutPrefix(address, socketScheme); ok && path != "" {
		return newSocket(address, path, o), nil
	}
	u, err := ParseAddress(address)
	if err != nil {
		return nil, err
	}
	return &node{base: u, http: &http.Client{Transport: o.Transport, CheckRedirect: sameHost}, token: o.Token, shown: u.Redacted()}, nil
}

func newSocket(address, path string, o Options) *node {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", path)
	}
	return &node{
		base: &url.URL{Scheme: "http", Host: "localhost"}, shown: address, token: o.Token,
		http: &http.Client{Transport: &http.Transport{DialContext: dial}, CheckRedirect: sameHost},
	}
}

// followSameHost follows redirects only within the same host and scheme, so that the token cannot
// leak.
func sameHost(r *http.Request, before []*http.Request) error {
	if r.URL.Host != before[0].URL.Host || r.URL.Scheme != before[0].URL.Scheme || len(before) > 5 {
		return http.ErrUseLastResponse
	}
	return nil
}

// send sends r. The caller must close the response body.
func (n *node) send(ctx context.Context, r request) (*http.Response, error) {
	req, err := n.build(ctx, r)
	if err != nil {
		return nil, err
	}
	resp, err := n.http.Do(req)
	if err != nil {
		return nil, n.unreachable(r, err)
	}
	return resp, nil
}

func (n *node) build(ctx context.Context, r request) (*http.Request, error) {
	u := n.base.JoinPath(r.path...)
	query := url.Values{}
	maps.Copy(query, r.query)
	if r.consistent {
		query.Set("consistent", "true")
	}
	u.RawQuery = query.Encode()
	body, kind := r.stream, "application/octet-stream"
	if r.body != nil {
		b, err := json.Marshal(r.body)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
		body, kind = bytes.NewReader(b), "application/json"
	}
	req, err := http.NewRequestWithContext(ctx, r.method, u.String(), body)
	if err != nil {
		return nil, fmt.Errorf("create request: %w", err)
	}
	req.Header.Set("Accept", "application/json")
	if body != nil {
		req.Header.Set("Content-Type", kind)
	}
	n.authorize(req)
	return req, nil
}

// authorize adds the API token. If the address has basic authentication, which occupies the
// Authorization header, the token goes in X-Tocsin-Token.
func (n *node) authorize(req *http.Request) {
	switch {
	case n.token == "":
	case n.base.User != nil:
		req.Header.Set("X-Tocsin-Token", n.token)
	default:
		req.Header.Set("Authorization", "Bearer "+n.token)
	}
}

// ParseAddress parses an http or https URL. The scheme defaults to http.
func ParseAddress(address string) (*url.URL, error) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, fmt.Errorf("%q: %w", address, ErrAddress)
	}
	return u, nil
}
