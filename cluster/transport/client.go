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
	// OnDisconnect, if set, is called when an open connection fails for a reason other than the
	// Client closing it. It must not block.
	Lost func(address string)
	// WriteTimeout limits the time to send one request. The default is 2 s.
	WriteTimeout time.Duration
	// IdleTimeout is how long a connection stays open without receiving a response. The default is
	// 5 min.
	IdleTimeout time.Duration

	mu     sync.Mutex // guards peers and closed
	peers  map[string]*peer
	closed bool
	wg     sync.WaitGroup
}

// maxPending limits the outstanding requests per peer.
const MaxWaiting = 1024

var (
	errClosed  = errors.New("rpc client is closed")
	errTooMany = errors.New("too many pending requests to this peer")
	errTooBig  = errors.New("request too large")
	errDeaf    = errors.New("peer is unresponsive on this connection")
)

// Call sends a request to the node at address and waits for the response. The error is a
// *RemoteError, or wraps ErrNotSent or ErrNoResponse together with the cause.
func (c *Client) Call(ctx context.Context, address string, kind uint8, body []byte) ([]byte, error) {
	if len(body) > MaxBody {
		return nil, notSent(errTooBig)
	}
	// The peer may have closed a reused connection long ago, so retry once if the request was
	// definitely not sent.
	p, fresh, err := c.peer(ctx, address)
	if err != nil {
		return nil, notSent(err)
	}
	answer, err := p.ask(ctx, kind, body)
	if errors.Is(err, ErrNotSent) && !fresh && ctx.Err() == nil && !errors.Is(err, errTooMany) {
		if p, _, err = c.peer(ctx, address); err != nil {
			return nil, notSent(err)
		}
		return p.ask(ctx, kind, body)
	}
	return answer, err
}

// Disconnect closes the connection to address. Pending calls fail with ErrNoResponse.
func (c *Client) Forget(address string) {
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
	peers := make([]*peer, 0, len(c.peers))
	for _, p := range c.peers {
		peers = append(peers, p)
	}
	c.mu.Unlock()
	for _, p := range peers {
		p.fail(errClosed)
	}
	c.wg.Wait()
}

// connect returns the connection to address, dialing if there is none. Concurrent callers share one
// dial. fresh is set if this call started the dial.
func (c *Client) peer(ctx context.Context, address string) (_ *peer, fresh bool, err error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil, false, errClosed
	}
	if c.peers == nil {
		c.peers = make(map[string]*peer)
	}
	p := c.peers[address]
	if p == nil || p.hasFailed() {
		p, fresh = c.newPeer(address), true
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

func (c *Client) newPeer(address string) *peer {
	p := &peer{
		address: address,
		idle:    orDefault(c.IdleTimeout, 5*time.Minute),
		ready:   make(chan struct{}),
		waiting: make(map[uint64]chan frame),
	}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	return p
}

// run dials and then reads responses until the connection fails.
func (c *Client) run(p *peer) {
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
	p.w = &lockedWriter{conn: conn, timeout: orDefault(c.WriteTimeout, 2*time.Second)}
	stop := context.AfterFunc(p.ctx, func() { _ = conn.Close() })
	defer stop()
	defer conn.Close()
	close(p.ready)
	if p.fail(p.read(conn)) && c.Lost != nil {
		c.Lost(p.address)
	}
}

// clientConn is a Client's connection to one peer.
type peer struct {
	address string
	idle    time.Duration
	ctx     context.Context // canceled when the connection fails
	cancel  context.CancelCauseFunc
	ready   chan struct{} // closed when the dial has finished
	w       *lockedWriter // set before ready is closed

	mu      sync.Mutex // guards the fields below
	next    uint64
	waiting map[uint64]chan frame
	failed  error
	heard   time.Time // time of the last response
}

// hasFailed reports whether the connection is unusable. Its goroutine may still be running.
func (p *peer) hasFailed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed != nil
}

func (p *peer) dialErr() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.w == nil {
		return p.failed
	}
	return nil
}

func (p *peer) ask(ctx context.Context, kind uint8, body []byte) ([]byte, error) {
	asked := time.Now()
	id, answer, err := p.enlist()
	if err != nil {
		return nil, notSent(err)
	}
	defer p.delist(id)
	if whole, err := p.w.write(frame{id: id, kind: kind, body: body}); err != nil {
		p.fail(err)
		if whole {
			return nil, noAnswer(err)
		}
		// The peer ignores a partial frame.
		return nil, notSent(err)
	}
	select {
	case f := <-answer:
		return open(f)
	case <-ctx.Done():
		p.suspect(asked)
		return nil, noAnswer(ctx.Err())
	case <-p.ctx.Done():
		select {
		case f := <-answer:
			return open(f)
		default:
			return nil, noAnswer(context.Cause(p.ctx))
		}
	}
}

func open(f frame) ([]byte, error) {
	if v := Verdict(f.kind); v != VerdictOK {
		return nil, &Refusal{Verdict: v, Text: string(f.body)}
	}
	return f.body, nil
}

func (p *peer) enlist() (uint64, <-chan frame, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failed != nil {
		return 0, nil, p.failed
	}
	if len(p.waiting) >= MaxWaiting {
		return 0, nil, errTooMany
	}
	p.next++
	ch := make(chan frame, 1)
	p.waiting[p.next] = ch
	return p.next, ch, nil
}

func (p *peer) delist(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.waiting, id)
}

func (p *peer) read(conn net.Conn) error {
	r := bufio.NewReaderSize(conn, 64<<10)
	for {
		if err := conn.SetReadDeadline(time.Now().Add(p.idle)); err != nil {
			return err
		}
		f, err := readFrame(r, nil)
		if err != nil {
			return err
		}
		p.mu.Lock()
		p.heard = time.Now()
		ch := p.waiting[f.id]
		delete(p.waiting, f.id)
		p.mu.Unlock()
		if ch != nil {
			ch <- f
		}
	}
}

// unresponsiveTimeout is how long a request may wait without any response arriving on its
// connection before the connection is dropped. A partition may have killed it silently, and the
// next request must not wait on it too.
const deafTime = 2 * time.Second

// failIfUnresponsive drops the connection if a request was sent at least unresponsiveTimeout ago
// and no response has arrived since.
func (p *peer) suspect(asked time.Time) {
	p.mu.Lock()
	deaf := time.Since(asked) >= deafTime && p.heard.Before(asked)
	p.mu.Unlock()
	if deaf {
		p.fail(errDeaf)
	}
}

// fail closes the connection. Only the first error is kept, and fail reports whether err is the
// first.
func (p *peer) fail(err error) (first bool) {
	p.mu.Lock()
	if first = p.failed == nil; first {
		p.failed = err
	}
	p.mu.Unlock()
	p.cancel(err)
	return first
}
