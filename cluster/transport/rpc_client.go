package transport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// A connection that has been silent for pingInterval is pinged, and closed if it stays silent for
// pingTimeout. A partition may have broken it unnoticed, and later requests would otherwise wait on
// it too. The interval is longer than that of the probes, so a healthy connection needs no pings.
const (
	pingInterval = 3 * time.Second
	pingTimeout  = 2 * time.Second
)

var (
	errClientClosed    = errors.New("rpc client is closed")
	errRequestTooLarge = errors.New("request too large")
)

// Client sends requests over one persistent HTTP/2 connection per peer. It is safe for concurrent
// use.
//
// It keeps the connections itself, instead of in the pool of an http.Transport, because callers need
// to close the connection to one peer, and to learn at once that a connection has broken.
type Client struct {
	// Dial opens a connection to a peer.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// OnDisconnect, if set, is called when an open connection fails or times out. It is not called
	// after Disconnect or Close. It must not block.
	OnDisconnect func(address string)
	// WriteTimeout limits the time for which a write may make no progress. The default is 2 s.
	WriteTimeout time.Duration

	mu     sync.Mutex // guards peers and closed
	peers  map[string]*clientConn
	closed bool
	wg     sync.WaitGroup
}

// clientConn is a Client's connection to one peer.
type clientConn struct {
	ctx     context.Context // canceled to close the connection, or when it has failed
	cancel  context.CancelFunc
	dialed  chan struct{} // closed once conn or dialErr is set
	conn    *http.ClientConn
	dialErr error
}

// isDrained reports whether the connection is still open, but has no requests and accepts none. A
// server leaves an idle connection in that state for a second before it closes it. Since Go 1.27,
// the client closes such a connection at once.
func (p *clientConn) isDrained() bool {
	select {
	case <-p.dialed:
		return p.dialErr == nil && p.conn.Available() == 0 && p.conn.InFlight() == 0 && p.conn.Err() == nil
	default:
		return false
	}
}

// Call sends a request to the node at address and waits for the response. The error is a
// *RemoteError, or wraps ErrNotSent or ErrNoResponse together with the cause.
func (c *Client) Call(ctx context.Context, address string, route Route, body []byte) ([]byte, error) {
	if len(body) > MaxBody {
		return nil, notSent(errRequestTooLarge)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://tocsin"+string(route), bytes.NewReader(body))
	if err != nil {
		return nil, notSent(err)
	}
	conn, err := c.connect(ctx, address)
	if err != nil {
		return nil, notSent(err)
	}
	resp, err := conn.RoundTrip(req)
	if err != nil {
		return nil, noResponse(err)
	}
	defer resp.Body.Close()
	body, err = readBody(resp.Body, resp.ContentLength)
	switch {
	case err != nil:
		return nil, noResponse(err)
	case resp.StatusCode == http.StatusNotFound:
		return nil, Refusef("unknown request %s; the node may be running an older version", route)
	case resp.StatusCode != http.StatusOK:
		return nil, &RemoteError{Code: Code(resp.StatusCode), Message: string(body)}
	}
	return body, nil
}

// Disconnect closes the connection to address. Pending calls fail with ErrNoResponse.
func (c *Client) Disconnect(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.peers[address]; p != nil {
		p.cancel()
	}
}

// Close closes all connections and waits for their goroutines. Later calls fail with ErrNotSent.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	for _, p := range c.peers {
		p.cancel()
	}
	c.mu.Unlock()
	c.wg.Wait()
}

// connect returns the connection to address, dialing if there is none. Concurrent callers share one
// dial, which continues if they give up.
func (c *Client) connect(ctx context.Context, address string) (*http.ClientConn, error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil, errClientClosed
	}
	if c.peers == nil {
		c.peers = make(map[string]*clientConn)
	}
	p := c.peers[address]
	if p != nil && p.isDrained() {
		p.cancel()
	}
	if p == nil || p.ctx.Err() != nil {
		p = &clientConn{dialed: make(chan struct{})}
		p.ctx, p.cancel = context.WithCancel(context.Background())
		c.peers[address] = p
		c.wg.Go(func() { c.run(p, address) })
	}
	c.mu.Unlock()
	select {
	case <-p.dialed:
		return p.conn, cmp.Or(p.dialErr, ctx.Err())
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// run dials, and owns the connection until it fails or p.ctx is canceled.
func (c *Client) run(p *clientConn, address string) {
	defer c.forget(p, address)
	// Only the server closes idle connections. net/http measures IdleConnTimeout on the wall clock, so
	// a step of that clock would make all connections unusable at once.
	t := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return c.Dial(ctx, address) },
		Protocols:   http2(), DisableCompression: true,
		HTTP2: &http.HTTP2Config{
			SendPingTimeout: pingInterval, PingTimeout: pingTimeout, WriteByteTimeout: cmp.Or(c.WriteTimeout, 2*time.Second),
		},
	}
	p.conn, p.dialErr = t.NewClientConn(p.ctx, "http", "tocsin:80")
	if p.dialErr != nil {
		p.cancel()
		close(p.dialed)
		return
	}
	var failed atomic.Bool
	p.conn.SetStateHook(func(conn *http.ClientConn) {
		if conn.Err() != nil && p.ctx.Err() == nil {
			failed.Store(true)
			p.cancel()
		}
	})
	close(p.dialed)
	<-p.ctx.Done()
	_ = p.conn.Close()
	if failed.Load() && c.OnDisconnect != nil {
		c.OnDisconnect(address)
	}
}

func (c *Client) forget(p *clientConn, address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.peers[address] == p {
		delete(c.peers, address)
	}
}
