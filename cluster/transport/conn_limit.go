package transport

import (
	"net"
	"sync"
	"time"

	"tocsin/cluster/netaddr"
)

// minIdleTime is how long a connection is normally safe from eviction by a new one.
const minIdleTime = time.Second

// ConnLimit limits the number of unauthenticated connections. An attacker with many connections,
// even from many addresses, must not lock out other nodes, so half of the slots are reserved for
// known hosts.
//
// When no slot is free, a new connection may evict another. The candidate is the oldest connection
// of the host with the most connections. It is evicted if it is older than minIdleTime, or if its
// host has at least two more connections than the new connection's host.
//
// ConnLimit is safe for concurrent use.
type ConnLimit struct {
	slots       int
	isKnownHost func(host string) bool

	mu     sync.Mutex // guards the fields below
	conns  map[net.Conn]*limitedConn
	closed bool
}

type limitedConn struct {
	host   string
	known  bool
	since  time.Time
	pinned bool
}

// NewConnLimit returns a ConnLimit with the given number of slots, at least two. isKnownHost
// reports whether a host belongs to a member or a configured peer. If it is nil, all hosts are
// unknown.
func NewConnLimit(slots int, isKnownHost func(host string) bool) *ConnLimit {
	if isKnownHost == nil {
		isKnownHost = func(string) bool { return false }
	}
	return &ConnLimit{slots: slots, isKnownHost: isKnownHost, conns: make(map[net.Conn]*limitedConn)}
}

// Add takes a slot for c until Remove is called. It reports false if no slot is available.
func (l *ConnLimit) Add(c net.Conn) bool {
	host := netaddr.Host(c.RemoteAddr())
	entry := &limitedConn{host: host, known: l.isKnownHost(host), since: time.Now()}
	evicted, ok := l.add(c, entry)
	if evicted != nil {
		_ = evicted.Close()
	}
	return ok
}

func (l *ConnLimit) add(c net.Conn, entry *limitedConn) (evicted net.Conn, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, false
	}
	taken, perHost := 0, make(map[string]int)
	for _, o := range l.conns {
		if o.known == entry.known {
			taken++
			perHost[o.host]++
		}
	}
	if taken >= max(1, l.slots/2) {
		evicted = l.evictionCandidate(entry.known, perHost)
		if evicted == nil {
			return nil, false
		}
		o := l.conns[evicted]
		if perHost[o.host] <= perHost[entry.host]+1 && entry.since.Sub(o.since) < minIdleTime {
			return nil, false
		}
		delete(l.conns, evicted)
	}
	l.conns[c] = entry
	return evicted, true
}

// evictionCandidate returns the connection to close first, or nil if all are pinned. The caller
// must hold l.mu.
func (l *ConnLimit) evictionCandidate(known bool, perHost map[string]int) (candidate net.Conn) {
	for c, entry := range l.conns {
		if entry.known != known || entry.pinned {
			continue
		}
		if candidate == nil || perHost[entry.host] > perHost[l.conns[candidate].host] ||
			perHost[entry.host] == perHost[l.conns[candidate].host] && entry.since.Before(l.conns[candidate].since) {
			candidate = c
		}
	}
	return candidate
}

// Pin sets whether c is protected from eviction. Pin a connection once the peer has sent its
// request and is waiting for this node's response.
func (l *ConnLimit) Pin(c net.Conn, pinned bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if entry := l.conns[c]; entry != nil {
		entry.pinned = pinned
	}
}

// Remove frees the slot of c. It is idempotent.
func (l *ConnLimit) Remove(c net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c)
}

// Close closes all connections and refuses new ones.
func (l *ConnLimit) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for c := range l.conns {
		_ = c.Close()
	}
}
