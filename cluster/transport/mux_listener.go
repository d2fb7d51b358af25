package transport

import (
	"crypto/tls"
	"net"
	"sync"
)

// TLSState returns the TLS state of a connection from a Mux or a Dialer. It panics for a gossip
// stream, which has none.
func TLSState(c net.Conn) tls.ConnectionState { return unwrapConn(c).(*tls.Conn).ConnectionState() }

func unwrapConn(c net.Conn) net.Conn {
	if t, ok := c.(*trackedConn); ok {
		return t.Conn
	}
	return c
}

// protocolListener receives the connections of one protocol from a Mux.
type protocolListener struct {
	mux   *Mux
	name  string
	conns chan net.Conn
	done  chan struct{} // closed under mux.mu
}

// Accept implements net.Listener.
func (l *protocolListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, errMuxClosed
	}
}

// Close unregisters the protocol. The Mux keeps running.
func (l *protocolListener) Close() error {
	l.mux.mu.Lock()
	defer l.mux.mu.Unlock()
	if l.mux.listeners[l.name] == l {
		delete(l.mux.listeners, l.name)
		l.closeLocked()
	}
	return nil
}

func (l *protocolListener) closeLocked() {
	select {
	case <-l.done:
	default:
		close(l.done)
	}
}

// Addr implements net.Listener.
func (l *protocolListener) Addr() net.Addr { return l.mux.Addr() }

// trackedConn notifies the Mux when it is closed.
type trackedConn struct {
	net.Conn
	once    sync.Once
	release func()
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.once.Do(c.release)
	return c.Conn.Close()
}
