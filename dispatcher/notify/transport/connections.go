package transport

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
)

// maxRead is the number of bytes that a peer may send between two of our writes, or in a whole SMTP
// session. It protects against large responses that bypass RoundTripper: responses from proxies and
// token endpoints, and responses to the AWS SDK's own client.
const maxRead = 1 << 20

var errResponseTooLong = errors.New("the response is too long")

// limitedConn is a connection that fails once it has read maxRead bytes.
type limitedConn struct {
	net.Conn
	read atomic.Int64
}

// LimitReads returns a connection that fails once it has read maxRead bytes from c.
func LimitReads(c net.Conn) net.Conn { return &limitedConn{Conn: c} }

// Read implements io.Reader.
func (c *limitedConn) Read(p []byte) (int, error) { return readLimited(c.Conn, &c.read, p) }

// readLimited reads from c and adds the number of bytes to the running total. It fails once the
// total has reached maxRead.
func readLimited(c net.Conn, total *atomic.Int64, p []byte) (int, error) {
	if total.Load() >= maxRead {
		return 0, errResponseTooLong
	}
	n, err := c.Read(p)
	total.Add(int64(n))
	return n, err
}

// Connections tracks the open connections of one notifier. Closing them aborts even requests that
// ignore their context.
type Connections struct {
	// Dialer opens the connections.
	Dialer *Dialer

	mu     sync.Mutex
	open   map[*trackedConn]struct{}
	closed bool
}

// trackedConn is a connection that serves many requests. Each write resets its read limit.
type trackedConn struct {
	net.Conn
	read  atomic.Int64
	owner *Connections
}

// Read implements io.Reader.
func (c *trackedConn) Read(p []byte) (int, error) { return readLimited(c.Conn, &c.read, p) }

// Write implements io.Writer.
func (c *trackedConn) Write(p []byte) (int, error) {
	c.read.Store(0)
	return c.Conn.Write(p)
}

// Close implements io.Closer.
func (c *trackedConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.open, c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}

// Dial is a DialFunc that tracks the new connection. It fails once cs has been closed.
func (cs *Connections) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	raw, err := cs.Dialer.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.closed {
		return nil, errors.Join(net.ErrClosed, raw.Close())
	}
	if cs.open == nil {
		cs.open = make(map[*trackedConn]struct{})
	}
	c := &trackedConn{Conn: raw, owner: cs}
	cs.open[c] = struct{}{}
	return c, nil
}

// Close closes all open connections, and makes later dials fail.
func (cs *Connections) Close() {
	cs.mu.Lock()
	open := cs.open
	cs.open, cs.closed = nil, true
	cs.mu.Unlock()
	for c := range open {
		// Close with a TCP reset, which discards abandoned requests. It also skips TIME_WAIT, so
		// that a burst of failures cannot exhaust the local ports.
		if tcp := TCPOf(c); tcp != nil {
			_ = tcp.SetLinger(0)
		}
		_ = c.Conn.Close() // the transport may have closed it already
	}
}
