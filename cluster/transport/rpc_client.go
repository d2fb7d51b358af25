package transport

import (
	"bufio"
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// Client sends RPC requests over one persistent connection per peer. It is safe for concurrent use.
type Client struct {
	// Dial opens a connection to a peer.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// OnDisconnect, if set, is called when an open connection fails. It is not called if the Client
	// itself closed the connection. It must not block.
	OnDisconnect func(address string)
	// WriteTimeout limits the time to send one request. The default is 2 s.
	WriteTimeout time.Duration
	// IdleTimeout is how long a connection stays open without receiving a response. The default is
	// 5 min.
	IdleTimeout time.Duration

	mu     sync.Mutex // guards peers and closed
	peers  map[string]*clientConn
	closed bool
	wg     sync.WaitGroup
}

// maxPending limits the outstanding requests per peer.
const maxPending = 1024

var (
	errClientClosed    = errors.New("rpc client is closed")
	errTooManyPending  = errors.New("too many pending requests to this peer")
	errRequestTooLarge = errors.New("request too large")
	errUnresponsive    = errors.New("peer is unresponsive on this connection")
)

// Call sends a request to the node at address and waits for the response. The error is a
// *RemoteError, or wraps ErrNotSent or ErrNoResponse together with the cause.
func (c *Client) Call(ctx context.Context, address string, kind uint8, body []byte) ([]byte, error) {
	if len(body) > MaxBody {
		return nil, notSent(errRequestTooLarge)
	}
	// The peer may have closed a reused connection long ago, so retry once if the request was
	// definitely not sent.
	p, fresh, err := c.connect(ctx, address)
	if err != nil {
		return nil, notSent(err)
	}
	response, err := p.call(ctx, kind, body)
	if errors.Is(err, ErrNotSent) && !fresh && ctx.Err() == nil && !errors.Is(err, errTooManyPending) {
		if p, _, err = c.connect(ctx, address); err != nil {
			return nil, notSent(err)
		}
		return p.call(ctx, kind, body)
	}
	return response, err
}

// Disconnect closes the connection to address. Pending calls fail with ErrNoResponse.
func (c *Client) Disconnect(address string) {
	c.mu.Lock()
	p := c.peers[address]
	c.mu.Unlock()
	if p != nil {
		p.fail(net.ErrClosed)
	}
}

// Close closes all connections and waits for their goroutines. Later calls fail with ErrNotSent.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	peers := make([]*clientConn, 0, len(c.peers))
	for _, p := range c.peers {
		peers = append(peers, p)
	}
	c.mu.Unlock()
	for _, p := range peers {
		p.fail(errClientClosed)
	}
	c.wg.Wait()
}

// connect returns the connection to address, dialing if there is none. Concurrent callers share one
// dial. The second result reports whether this call started the dial.
func (c *Client) connect(ctx context.Context, address string) (_ *clientConn, fresh bool, err error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil, false, errClientClosed
	}
	if c.peers == nil {
		c.peers = make(map[string]*clientConn)
	}
	p := c.peers[address]
	if p == nil || p.hasFailed() {
		p, fresh = c.newConn(address), true
		c.peers[address] = p
		c.wg.Go(func() { c.run(p) })
	}
	c.mu.Unlock()
	select {
	case <-p.ready:
		return p, fresh, p.dialErr()
	case <-ctx.Done():
		return nil, fresh, ctx.Err()
	}
}

func (c *Client) newConn(address string) *clientConn {
	p := &clientConn{
		address:     address,
		idleTimeout: orDefault(c.IdleTimeout, 5*time.Minute),
		ready:       make(chan struct{}),
		pending:     make(map[uint64]chan frame),
	}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	return p
}

// run dials and then reads responses until the connection fails.
func (c *Client) run(p *clientConn) {
	defer func() {
		c.mu.Lock()
		if c.peers[p.address] == p {
			delete(c.peers, p.address)
		}
		c.mu.Unlock()
	}()
	conn, err := c.Dial(p.ctx, p.address)
	if err != nil {
		p.fail(err)
		close(p.ready)
		return
	}
	p.w = &frameWriter{conn: conn, timeout: orDefault(c.WriteTimeout, 2*time.Second)}
	stop := context.AfterFunc(p.ctx, func() { _ = conn.Close() })
	defer stop()
	defer conn.Close()
	close(p.ready)
	if p.fail(p.readResponses(conn)) && c.OnDisconnect != nil {
		c.OnDisconnect(p.address)
	}
}

// clientConn is a Client's connection to one peer.
type clientConn struct {
	address     string
	idleTimeout time.Duration
	ctx         context.Context // canceled when the connection fails
	cancel      context.CancelCauseFunc
	ready       chan struct{} // closed when the dial has finished
	w           *frameWriter  // set before ready is closed

	mu           sync.Mutex // guards the fields below
	lastID       uint64
	pending      map[uint64]chan frame
	failed       error
	lastResponse time.Time // time of the last response
}

// hasFailed reports whether the connection is unusable. Its goroutine may still be running.
func (p *clientConn) hasFailed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed != nil
}

func (p *clientConn) dialErr() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.w == nil {
		return p.failed
	}
	return nil
}

func (p *clientConn) call(ctx context.Context, kind uint8, body []byte) ([]byte, error) {
	sentAt := time.Now()
	id, response, err := p.addPending()
	if err != nil {
		return nil, notSent(err)
	}
	defer p.removePending(id)
	if wroteAll, err := p.w.write(frame{id: id, kind: kind, body: body}); err != nil {
		p.fail(err)
		if wroteAll {
			return nil, noResponse(err)
		}
		// The peer ignores a partial frame.
		return nil, notSent(err)
	}
	select {
	case f := <-response:
		return decodeResponse(f)
	case <-ctx.Done():
		p.failIfUnresponsive(sentAt)
		return nil, noResponse(ctx.Err())
	case <-p.ctx.Done():
		select {
		case f := <-response:
			return decodeResponse(f)
		default:
			return nil, noResponse(context.Cause(p.ctx))
		}
	}
}

func decodeResponse(f frame) ([]byte, error) {
	if v := Code(f.kind); v != CodeOK {
		return nil, &RemoteError{Code: v, Message: string(f.body)}
	}
	return f.body, nil
}

func (p *clientConn) addPending() (uint64, <-chan frame, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failed != nil {
		return 0, nil, p.failed
	}
	if len(p.pending) >= maxPending {
		return 0, nil, errTooManyPending
	}
	p.lastID++
	ch := make(chan frame, 1)
	p.pending[p.lastID] = ch
	return p.lastID, ch, nil
}

func (p *clientConn) removePending(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.pending, id)
}

func (p *clientConn) readResponses(conn net.Conn) error {
	r := bufio.NewReaderSize(conn, 64<<10)
	for {
		if err := conn.SetReadDeadline(time.Now().Add(p.idleTimeout)); err != nil {
			return err
		}
		f, err := readFrame(r, nil)
		if err != nil {
			return err
		}
		p.mu.Lock()
		p.lastResponse = time.Now()
		ch := p.pending[f.id]
		delete(p.pending, f.id)
		p.mu.Unlock()
		if ch != nil {
			ch <- f
		}
	}
}

// unresponsiveTimeout is how long a connection may stay completely silent while a request is
// waiting. After that the connection is dropped. A partition may have broken it unnoticed, and
// later requests would otherwise wait on it too.
const unresponsiveTimeout = 2 * time.Second

// failIfUnresponsive drops the connection if a request was sent at least unresponsiveTimeout ago
// and no response has arrived since.
func (p *clientConn) failIfUnresponsive(sentAt time.Time) {
	p.mu.Lock()
	unresponsive := time.Since(sentAt) >= unresponsiveTimeout && p.lastResponse.Before(sentAt)
	p.mu.Unlock()
	if unresponsive {
		p.fail(errUnresponsive)
	}
}

// fail closes the connection. It records only the first error, and reports whether err was that
// first error.
func (p *clientConn) fail(err error) (first bool) {
	p.mu.Lock()
	if first = p.failed == nil; first {
		p.failed = err
	}
	p.mu.Unlock()
	p.cancel(err)
	return first
}
