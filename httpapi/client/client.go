// Package client speaks to a node's HTTP API for the client commands.
//
// It owns the connection, the shapes of what the commands read and write, and
// the sentence that an error ends in: what went wrong and what to do next. It
// must not know how a command prints what it got.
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

// Client speaks to a node: to the first of its addresses that answers. It is safe
// for use by several goroutines.
type Client struct{ failover failover }

// failover chooses the node that gets a call.
type failover struct {
	nodes []*node
	// at is the index of the one that answered last.
	at atomic.Int32
}

// Options of a Client.
type Options struct {
	// Transport is http.DefaultTransport if nil. A unix socket has its own.
	Transport http.RoundTripper
	// Token is the secret of an API token; empty: none.
	Token string
}

// The two API roots.
const (
	rootV2    = "api/v2"
	rootAdmin = "api/tocsin/v1"
)

// maxAnswer bounds what is read of one answer.
const maxAnswer = 256 << 20

// New makes a client of the nodes at address, one or several with commas between them.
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

// request is one call.
type request struct {
	method string
	path   []string
	query  url.Values
	body   any // nil: no body
	// stream is a body that is sent as it is, instead of body.
	stream io.Reader
	// one: the call is about the node that is asked, not about its cluster.
	one bool
	// consistent makes the node catch up with the leader before it answers a GET.
	consistent bool
}

// do makes the call and decodes the answer into out, unless out is nil.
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
		return fmt.Errorf("read the answer of %s: %w: is it a Tocsin node?", c.Address(), err)
	}
	return nil
}

// Address is the address of the node that answered last, without a password.
func (c *Client) Address() string { return c.failover.current().shown }

// patience is how long a node may take to say that it is there, if there are others to ask.
const patience = time.Second

// ErrOneNode says that a call needs to know which node is meant.
var ErrOneNode = errors.New("this is about one node, and several are named: name that one alone with --address")

func (f *failover) current() *node { return f.nodes[f.at.Load()] }

// send makes the call at the node that answered last, or at the next one that answers.
// Only what reads is asked of a second node when the first breaks off: nobody knows
// what became of a write, and its repetition could be a second silence.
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

// choose makes the next node that answers the current one, beginning with the one that
// is. For a write it prefers a node that has a quorum: another one would refuse it.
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

// ping asks whether the node answers, and whether it has a quorum.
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
	_ = resp.Body.Close() // the status says it all
	return resp.StatusCode == http.StatusOK, nil
}

// silent is the error of a call that no node answered.
func (f *failover) silent(why []error) error {
	var tried []string
	for _, err := range why {
		tried = append(tried, err.Error())
	}
	if len(tried) == 0 {
		for _, n := range f.nodes {
			tried = append(tried, n.shown+" (broke off)")
		}
	}
	return fmt.Errorf("no node answers, tried %s: start one of them, or name another one with --address or TOCSIN_ADDRESS", strings.Join(tried, ", "))
}

// node is one address.
type node struct {
	base  *url.URL
	http  *http.Client
	token string
	// shown is the address in errors.
	shown string
}

// ErrAddress says that an address is not one of a node.
var ErrAddress = errors.New("not an address such as http://127.0.0.1:9093")

// socketScheme is that of addresses of unix sockets.
const socketScheme = "unix://"

// newNode reads an address: http or https, with a path where the node has a route
// prefix, with user:password@ for basic authentication. A bare host:port means http,
// unix:///path the admin socket.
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

// sameHost keeps a token from being sent to where a node leads to.
func sameHost(r *http.Request, before []*http.Request) error {
	if r.URL.Host != before[0].URL.Host || r.URL.Scheme != before[0].URL.Scheme || len(before) > 5 {
		return http.ErrUseLastResponse
	}
	return nil
}

// send makes the call. The caller closes the answer's body.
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
		return nil, fmt.Errorf("make request: %w", err)
	}
	req.Header.Set("Accept", "application/json")
	if body != nil {
		req.Header.Set("Content-Type", kind)
	}
	n.authorize(req)
	return req, nil
}

// authorize sends the token: in a header of its own where the other one is taken
// by the user of the address.
func (n *node) authorize(req *http.Request) {
	switch {
	case n.token == "":
	case n.base.User != nil:
		req.Header.Set("X-Tocsin-Token", n.token)
	default:
		req.Header.Set("Authorization", "Bearer "+n.token)
	}
}

// ParseAddress reads the address of an HTTP API; the default scheme is http. Its error wraps ErrAddress.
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
