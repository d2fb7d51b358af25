package notify

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
)

// maxRead is how many bytes a peer may send in a row, or in a whole mail conversation. It
// covers the responses that the recorder does not see: those of proxies, of token endpoints
// and to the AWS SDK's own client.
const maxRead = 1 << 20

var errResponseTooLong = errors.New("the response is too long")

// limitedConn is a connection that fails once it has read maxRead bytes.
type limitedConn struct {
	net.Conn
	read atomic.Int64
}

// Read implements io.Reader.
func (c *limitedConn) Read(p []byte) (int, error) {
	if c.read.Load() >= maxRead {
		return 0, errResponseTooLong
	}
	n, err := c.Conn.Read(p)
	c.read.Add(int64(n))
	return n, err
}

// connections are the open connections of one notifier. Closing them ends even those requests
// that ignore their context.
type connections struct {
	dialer *dialer

	mu     sync.Mutex
	open   map[*keptConn]struct{}
	closed bool
}

// keptConn is a connection that serves many requests. Its read limit restarts with each write.
type keptConn struct {
	limitedConn
	owner *connections
}

// Write implements io.Writer.
func (c *keptConn) Write(p []byte) (int, error) {
	c.read.Store(0)
	return c.Conn.Write(p)
}

// Close implements io.Closer.
func (c *keptConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.open, c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}

// dial is a DialFunc. It fails after close.
func (cs *connections) dial(ctx context.Context, network, address string) (net.Conn, error) {
	raw, err := cs.dialer.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.closed {
		return nil, errors.Join(net.ErrClosed, raw.Close())
	}
	if cs.open == nil {
		cs.open = make(map[*keptConn]struct{})
	}
	c := &keptConn{limitedConn: limitedConn{Conn: raw}, owner: cs}
	cs.open[c] = struct{}{}
	return c, nil
}

// close closes all connections, and those that are dialed later.
func (cs *connections) close() {
	cs.mu.Lock()
	open := cs.open
	cs.open, cs.closed = nil, true
	cs.mu.Unlock()
	for c := range open {
		// A reset drops requests that were given up. It also skips TIME_WAIT, in which a storm
		// of failures would use up the local ports.
		if tcp := tcpOf(c); tcp != nil {
			_ = tcp.SetLinger(0)
		}
		_ = c.Conn.Close() // the transport may have been first
	}
}
