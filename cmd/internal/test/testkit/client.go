package testkit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Client calls the HTTP API of one node. It is safe for concurrent use.
type Client struct {
	// Base is the URL before /api/v2, without a trailing slash.
	Base string
	http *http.Client
}

const requestTimeout = 15 * time.Second

// adminSocket is the name of the admin socket in a data directory.
const adminSocket = "admin.sock"

// Dial opens a connection, like http.Transport.DialContext.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// NewClient returns a client that does not follow redirects.
func NewClient(base string) *Client { return NewClientWithDialer(base, nil) }

// NewClientWithDialer is like NewClient, but uses the given function to open connections.
func NewClientWithDialer(base string, dial Dial) *Client {
	// Unlike the default transport, this one ignores proxy settings.
	tr := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 4, IdleConnTimeout: 30 * time.Second}
	return &Client{Base: strings.TrimRight(base, "/"), http: &http.Client{
		Transport:     tr,
		Timeout:       requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// NewSocketClient returns a client for the admin socket in a node's data directory.
func NewSocketClient(dataDir string) *Client {
	return NewClientWithDialer("http://node", func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(dataDir, adminSocket))
	})
}

// Response is the result of an HTTP request.
type Response struct {
	Code   int
	Body   string
	Header http.Header
	// Err is set if the request failed. Code is 0 if there was no response.
	Err error
}

// String summarizes the response for failure messages.
func (r Response) String() string {
	if r.Err != nil {
		return r.Err.Error()
	}
	body := r.Body
	if len(body) > 400 {
		body = body[:400] + "…"
	}
	return fmt.Sprintf("%d %q", r.Code, body)
}

// Do sends a request. The content type defaults to JSON if there is a body.
func (c *Client) Do(method, path, body string, header http.Header) Response {
	return c.send(context.Background(), method, path, body, header)
}

func (c *Client) send(ctx context.Context, method, path, body string, header http.Header) Response {
	req, err := http.NewRequestWithContext(ctx, method, c.Base+path, strings.NewReader(body))
	if err != nil {
		return Response{Err: err}
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for k, v := range header {
		req.Header[k] = v
	}
	res, err := c.http.Do(req)
	if err != nil {
		return Response{Err: err}
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	return Response{Code: res.StatusCode, Body: string(data), Header: res.Header, Err: err}
}

// Get sends a GET request.
func (c *Client) Get(path string) Response { return c.Do(http.MethodGet, path, "", nil) }

// DoJSON sends reqBody as JSON and decodes the response into respBody. Either may be nil. A status
// other than 2xx is an error.
func (c *Client) DoJSON(ctx context.Context, method, path string, reqBody, respBody any) error {
	body := ""
	if reqBody != nil {
		body = encode(reqBody)
	}
	r := c.send(ctx, method, path, body, nil)
	if r.Err != nil || r.Code/100 != 2 {
		return fmt.Errorf("%s %s: %v", method, path, r)
	}
	if respBody == nil {
		return nil
	}
	if err := json.Unmarshal([]byte(r.Body), respBody); err != nil {
		return fmt.Errorf("%s %s: %w in %q", method, path, err, r.Body)
	}
	return nil
}

func (c *Client) getJSON(path string, v any) error {
	return c.DoJSON(context.Background(), http.MethodGet, path, nil, v)
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// PostAlerts sends alerts.
func (c *Client) PostAlerts(alerts ...APIAlert) Response {
	return c.Do(http.MethodPost, "/api/v2/alerts", encode(alerts), nil)
}

// PutSilence creates or updates a silence and returns its ID. If the request fails, the ID is
// empty.
func (c *Client) PutSilence(s APISilence) (id string, r Response) {
	r = c.Do(http.MethodPost, "/api/v2/silences", encode(s), nil)
	var got struct{ SilenceID string }
	if r.Code == http.StatusOK {
		if err := json.Unmarshal([]byte(r.Body), &got); err != nil {
			r.Err = err
		}
	}
	return got.SilenceID, r
}

// PutReplicatedSilence is like PutSilence, but reports whether the silence was committed through
// Raft. A 200 response alone does not show that, because a node without a quorum accepts silences
// too. Only a committed silence is in the audit log.
func (n *Node) PutReplicatedSilence(s APISilence) (committed bool, r Response) {
	id, r := n.PutSilence(s)
	if r.Err != nil || r.Code != http.StatusOK || id == "" {
		return false, r
	}
	audit := n.Admin.Get("/api/tocsin/v1/audit?target=" + id)
	return audit.Code == http.StatusOK && strings.Contains(audit.Body, id), r
}

// MustSilence is like PutSilence, but fails the test on error.
func (c *Client) MustSilence(t testing.TB, s APISilence) string {
	t.Helper()
	id, r := c.PutSilence(s)
	if r.Err != nil || r.Code != http.StatusOK || id == "" {
		t.Fatalf("POST silence: %v", r)
	}
	return id
}

// DeleteSilence expires a silence.
func (c *Client) DeleteSilence(id string) Response {
	return c.Do(http.MethodDelete, "/api/v2/silence/"+id, "", nil)
}

// Alerts lists alerts. Each query is an unescaped name=value pair, such as "active=false".
func (c *Client) Alerts(query ...string) ([]APIAlert, error) {
	var out []APIAlert
	err := c.getJSON("/api/v2/alerts"+queryString(query), &out)
	return out, err
}

// Groups lists alert groups. See Alerts for query.
func (c *Client) Groups(query ...string) ([]APIGroup, error) {
	var out []APIGroup
	err := c.getJSON("/api/v2/alerts/groups"+queryString(query), &out)
	return out, err
}

// Silences lists silences. See Alerts for query.
func (c *Client) Silences(query ...string) ([]APISilence, error) {
	var out []APISilence
	err := c.getJSON("/api/v2/silences"+queryString(query), &out)
	return out, err
}

// Silence returns the silence with the given ID.
func (c *Client) Silence(id string) (APISilence, error) {
	var out APISilence
	err := c.getJSON("/api/v2/silence/"+id, &out)
	return out, err
}

// Status returns the node's status.
func (c *Client) Status() (Status, error) {
	var out Status
	err := c.getJSON("/api/v2/status", &out)
	return out, err
}

// Metric returns the sum of all series of a metric, and reports whether any series exists. To
// select series, append labels to the name, as in name{a="b"}.
func (c *Client) Metric(name string) (sum float64, ok bool) {
	r := c.Get("/metrics")
	if r.Code != http.StatusOK {
		return 0, false
	}
	name, labels, _ := strings.Cut(strings.TrimSuffix(name, "}"), "{")
	for line := range strings.SplitSeq(r.Body, "\n") {
		rest, found := strings.CutPrefix(line, name)
		if !found || rest == "" || rest[0] != ' ' && rest[0] != '{' || !strings.Contains(rest, labels) {
			continue
		}
		v, err := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64)
		if err == nil {
			sum, ok = sum+v, true
		}
	}
	return sum, ok
}

// queryString escapes the values of name=value pairs.
func queryString(pairs []string) string {
	q := url.Values{}
	for _, p := range pairs {
		name, value, _ := strings.Cut(p, "=")
		q.Add(name, value)
	}
	if len(q) == 0 {
		return ""
	}
	return "?" + q.Encode()
}

func encode(v any) string {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		panic("BUG: encode request: " + err.Error())
	}
	return b.String()
}
