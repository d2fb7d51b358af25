package httpapi

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// connLimit limits the number of open connections, to leave file descriptors for notifications,
// peers and storage. A new connection is always accepted. At the limit, connLimit makes space by
// closing the connection that has been idle longest. If all connections are busy, it closes the one
// that has been busy longest.
type connLimit struct {
	limit int

	mu   sync.Mutex
	open map[net.Conn]connState
	// clock is a logical clock that orders state changes.
	clock uint64
}

// connState is the state of a connection.
type connState struct {
	busy  bool
	idle  bool   // between two requests; a new connection is neither busy nor idle
	since uint64 // the value of connLimit.clock when this state began
}

func newConnLimit(limit int) *connLimit {
	return &connLimit{limit: limit, open: make(map[net.Conn]connState)}
}

// track implements http.Server.ConnState.
func (c *connLimit) track(conn net.Conn, state http.ConnState) {
	if evict := c.update(conn, state); evict != nil {
		if t, ok := evict.(*tls.Conn); ok {
			evict = t.NetConn() // closing the TLS layer would block on a client that does not read
		}
		_ = evict.Close()
	}
}

// update records the state of conn, and returns the connection to evict, or nil.
func (c *connLimit) update(conn net.Conn, state http.ConnState) (evict net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock++
	_, known := c.open[conn]
	switch {
	case state == http.StateNew:
		if len(c.open) >= c.limit {
			evict = c.victim()
			delete(c.open, evict)
		}
		c.open[conn] = connState{since: c.clock}
	case state == http.StateClosed || state == http.StateHijacked:
		delete(c.open, conn)
	case known: // ignore connections that were already evicted
		c.open[conn] = connState{busy: state == http.StateActive, idle: state == http.StateIdle, since: c.clock}
	}
	return evict
}

// allIdle reports whether every open connection is between two requests.
func (c *connLimit) allIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.open {
		if !s.idle {
			return false
		}
	}
	return true
}

func (c *connLimit) victim() (victim net.Conn) {
	var best connState
	for conn, s := range c.open {
		if victim == nil || best.busy && !s.busy || best.busy == s.busy && s.since < best.since {
			victim, best = conn, s
		}
	}
	return victim
}
