package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
)

// node sends requests to one of the client's addresses.
type node struct {
	base  *url.URL
	http  *http.Client
	token string
	// displayAddress is the address with any password redacted.
	displayAddress string
}

const socketScheme = "unix://"

func newNode(address string, o Options) (*node, error) {
	if path, ok := strings.CutPrefix(address, socketScheme); ok && path != "" {
		return newSocketNode(address, path, o), nil
	}
	u, err := ParseAddress(address)
	if err != nil {
		return nil, err
	}
	return &node{
		base:           u,
		http:           &http.Client{Transport: o.Transport, CheckRedirect: followSameHost},
		token:          o.Token,
		displayAddress: u.Redacted(),
	}, nil
}

func newSocketNode(address, path string, o Options) *node {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", path)
	}
	return &node{
		base: &url.URL{Scheme: "http", Host: "localhost"}, displayAddress: address, token: o.Token,
		http: &http.Client{Transport: &http.Transport{DialContext: dial}, CheckRedirect: followSameHost},
	}
}

// followSameHost follows redirects only within the same host and scheme, so that the token cannot
// leak.
func followSameHost(r *http.Request, via []*http.Request) error {
	if r.URL.Host != via[0].URL.Host || r.URL.Scheme != via[0].URL.Scheme || len(via) > 5 {
		return http.ErrUseLastResponse
	}
	return nil
}

// send sends r. The caller must close the response body.
func (n *node) send(ctx context.Context, r request) (*http.Response, error) {
	req, err := n.newRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	resp, err := n.http.Do(req)
	if err != nil {
		return nil, n.transportError(r, err)
	}
	return resp, nil
}

func (n *node) newRequest(ctx context.Context, r request) (*http.Request, error) {
	u := n.base.JoinPath(r.path...)
	query := url.Values{}
	maps.Copy(query, r.query)
	if r.consistent {
		query.Set("consistent", "true")
	}
	u.RawQuery = query.Encode()
	body, contentType := r.stream, "application/octet-stream"
	if r.body != nil {
		b, err := json.Marshal(r.body)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
		body, contentType = bytes.NewReader(b), "application/json"
	}
	req, err := http.NewRequestWithContext(ctx, r.method, u.String(), body)
	if err != nil {
		return nil, fmt.Errorf("create request: %w", err)
	}
	req.Header.Set("Accept", "application/json")
	if body != nil {
		req.Header.Set("Content-Type", contentType)
	}
	n.authorize(req)
	return req, nil
}

// authorize adds the API token to req. The token normally goes in the Authorization header. If the
// address includes a user for basic authentication, that header is taken, so X-Tocsin-Token is used
// instead.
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
		return nil, errors.New("not an address such as http://127.0.0.1:9093") // the input may contain a password
	}
	return u, nil
}
