package transport

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"
)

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

// minIdleTime is how long a connection may stay idle before a new one can evict it.
const minIdleTime = time.Second

// ConnLimit limits the number of unauthenticated connections. An attacker with many connections,
// even from many addresses, must not lock out other nodes, so half of the slots are reserved for
// known hosts.
//
// When no slot is free, a new connection evicts the oldest connection of the host that has the
// most. The evicted connection must be older than minIdleTime, unless its host has at least two
// more connections than the new connection's host.
//
// ConnLimit is safe for concurrent use.
type ConnLimit struct {
	slots int
	known func(host string) bool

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

// NewConnLimit returns a ConnLimit with the given number of slots, at least two. known reports
// whether a host belongs to a member or a configured peer. If known is nil, no host does.
func NewConnLimit(slots int, known func(host string) bool) *ConnLimit {
	if known == nil {
		known = func(string) bool { return false }
	}
	return &ConnLimit{slots: slots, known: known, conns: make(map[net.Conn]*limitedConn)}
}

// Add takes a slot for c until Remove is called. It reports false if no slot is available.
func (l *ConnLimit) Add(c net.Conn) bool {
	host := hostOf(c)
	entry := &limitedConn{host: host, known: l.known(host), since: time.Now()}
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
		if evicted = l.evictionCandidate(entry.known, perHost); evicted == nil {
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
func (l *ConnLimit) evictionCandidate(known bool, perHost map[string]int) (out net.Conn) {
	for c, entry := range l.conns {
		if entry.known != known || entry.pinned {
			continue
		}
		if out == nil || perHost[entry.host] > perHost[l.conns[out].host] || perHost[entry.host] == perHost[l.conns[out].host] && entry.since.Before(l.conns[out].since) {
			out = c
		}
	}
	return out
}

// Pin sets whether c is protected from eviction. Pin a connection that has sent its request and is
// waiting for this node.
func (l *ConnLimit) Pin(c net.Conn, on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if entry := l.conns[c]; entry != nil {
		entry.pinned = on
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

func hostOf(c net.Conn) string {
	address := c.RemoteAddr().String()
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

const (
	// bindAttempts is how often Listen tries to find a port that is free for both TCP and UDP.
	bindAttempts = 10
	// packetBufferBytes is more than most systems allow.
	packetBufferBytes = 2 << 20
)

// Listen binds TCP and UDP to the same host:port. Port 0 selects any free port.
func Listen(address string) (net.Listener, net.PacketConn, error) {
	_, port, err := net.SplitHostPort(address)
	tries := 1
	if port == "0" {
		tries = bindAttempts
	}
	for range tries {
		var l net.Listener
		if l, err = net.Listen("tcp", address); err != nil {
			break
		}
		at := l.Addr().(*net.TCPAddr)
		var packets *net.UDPConn
		if packets, err = net.ListenUDP("udp", &net.UDPAddr{IP: at.IP, Port: at.Port, Zone: at.Zone}); err == nil {
			_ = packets.SetReadBuffer(packetBufferBytes)
			return l, packets, nil
		}
		err = errors.Join(err, l.Close())
	}
	return nil, nil, fmt.Errorf("listen for other nodes: %w", err)
}

// maxHellos limits the concurrent hello exchanges of a helloListener. See ConnLimit.
const maxHellos = 64

// helloListener accepts connections and returns those whose hello succeeded.
type helloListener struct {
	listener net.Listener
	hello    func(net.Conn) (net.Conn, error)
	log      *slog.Logger
	conns    chan net.Conn
	done     chan struct{}
	wg       sync.WaitGroup
	pending  *ConnLimit
	once     sync.Once
}

// Listen returns a listener for incoming connections of protocol that have passed the hello
// exchange. A protocol can have only one listener at a time. The caller must close it.
func (p *Port) Listen(protocol string) net.Listener {
	l := &helloListener{
		listener: p.opts.Mux.Protocol(protocol),
		hello:    func(c net.Conn) (net.Conn, error) { return p.acceptHello(c, protocol) },
		log:      p.opts.Logger,
		conns:    make(chan net.Conn),
		done:     make(chan struct{}),
		pending:  NewConnLimit(maxHellos, p.opts.IsKnownHost),
	}
	l.wg.Go(l.run)
	return l
}

func (l *helloListener) run() {
	for {
		c, err := l.listener.Accept()
		if err != nil {
			l.stop()
			return
		}
		if l.pending.Add(c) {
			l.wg.Go(func() { l.handshake(c) })
		} else {
			_ = c.Close()
		}
	}
}

func (l *helloListener) handshake(c net.Conn) {
	known, err := l.hello(c)
	l.pending.Remove(c)
	if err != nil {
		l.log.Debug("Connection refused", "remote", c.RemoteAddr(), "err", err)
		_ = c.Close()
		return
	}
	select {
	case l.conns <- known:
	case <-l.done:
		_ = known.Close()
	}
}

// stop aborts all pending hello exchanges.
func (l *helloListener) stop() {
	l.once.Do(func() {
		close(l.done)
		l.pending.Close()
	})
}

// Accept implements net.Listener.
func (l *helloListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close stops accepting and waits for pending hello exchanges to end.
func (l *helloListener) Close() error {
	l.stop()
	err := l.listener.Close()
	l.wg.Wait()
	return err
}

// Addr implements net.Listener.
func (l *helloListener) Addr() net.Addr { return l.listener.Addr() }
