package transport

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"
)

// listener is one protocol's share of a Mux.
type listener struct {
	mux   *Mux
	name  string
	conns chan net.Conn
	done  chan struct{} // closed under mux.mu
}

// Accept waits for the next connection that wants this protocol.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, ErrClosed
	}
}

// Close gives the protocol up; the mux itself goes on.
func (l *listener) Close() error {
	l.mux.mu.Lock()
	defer l.mux.mu.Unlock()
	if l.mux.listeners[l.name] == l {
		delete(l.mux.listeners, l.name)
		l.closeLocked()
	}
	return nil
}

func (l *listener) closeLocked() {
	select {
	case <-l.done:
	default:
		close(l.done)
	}
}

// Addr is the mux's address.
func (l *listener) Addr() net.Addr { return l.mux.Addr() }

// trackedConn tells the mux when it is closed.
type trackedConn struct {
	net.Conn
	once    sync.Once
	release func()
}

// Close closes the connection and takes it off the mux's list.
func (c *trackedConn) Close() error {
	c.once.Do(c.release)
	return c.Conn.Close()
}

// minIdleTime is how long a connection may be silent before another one can take its place.
const minIdleTime = time.Second

// ConnLimit bounds the connections whose other side is not identified yet. One stranger with
// many connections, even from many addresses, must not keep the others out. So half of the
// places are reserved for known addresses.
//
// When no place is free, a new connection replaces one of the address that has most: the one
// that has been silent for longest. That one must be older than minIdleTime, unless its address
// has at least two connections more than the new one's. The methods may be called from several
// goroutines.
type ConnLimit struct {
	max   int
	known func(host string) bool

	mu     sync.Mutex // guards the rest
	conns  map[net.Conn]*limitedConn
	closed bool
}

type limitedConn struct {
	host   string
	known  bool
	since  time.Time
	pinned bool
}

// NewConnLimit makes a ConnLimit with max places, at least two. known reports whether an
// address, without its port, is that of a member or a peer; nil: none is.
func NewConnLimit(places int, known func(host string) bool) *ConnLimit {
	if known == nil {
		known = func(string) bool { return false }
	}
	return &ConnLimit{max: places, known: known, conns: make(map[net.Conn]*limitedConn)}
}

// Add takes a place for c until Remove, and reports whether there was one.
func (l *ConnLimit) Add(c net.Conn) bool {
	host := hostOf(c)
	g := &limitedConn{host: host, known: l.known(host), since: time.Now()}
	gone, ok := l.add(c, g)
	if gone != nil {
		_ = gone.Close()
	}
	return ok
}

func (l *ConnLimit) add(c net.Conn, g *limitedConn) (gone net.Conn, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, false
	}
	taken, from := 0, make(map[string]int)
	for _, o := range l.conns {
		if o.known == g.known {
			taken++
			from[o.host]++
		}
	}
	if taken >= max(1, l.max/2) {
		if gone = l.toEvict(g.known, from); gone == nil {
			return nil, false
		}
		o := l.conns[gone]
		if from[o.host] <= from[g.host]+1 && g.since.Sub(o.since) < minIdleTime {
			return nil, false
		}
		delete(l.conns, gone)
	}
	l.conns[c] = g
	return gone, true
}

// toEvict is the connection to close first; nil if all are pinned. l.mu is held.
func (l *ConnLimit) toEvict(known bool, from map[string]int) (out net.Conn) {
	for c, g := range l.conns {
		if g.known != known || g.pinned {
			continue
		}
		if out == nil || from[g.host] > from[l.conns[out].host] || from[g.host] == from[l.conns[out].host] && g.since.Before(l.conns[out].since) {
			out = c
		}
	}
	return out
}

// Pin keeps the place of c, or ends that. It is for a connection that has sent its request and
// waits for this node.
func (l *ConnLimit) Pin(c net.Conn, on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.conns[c]; g != nil {
		g.pinned = on
	}
}

// Remove frees the place of c. It may be called more than once.
func (l *ConnLimit) Remove(c net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c)
}

// Close closes all connections, and refuses new ones.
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
	// bindTries is how often a free port is looked for that nobody uses for UDP.
	bindTries = 10
	// packetBuffer is in bytes, and more than most systems allow.
	packetBuffer = 2 << 20
)

// Listen binds TCP and UDP to the same port of host:port. Port 0 is any free one.
func Listen(address string) (net.Listener, net.PacketConn, error) {
	_, port, err := net.SplitHostPort(address)
	tries := 1
	if port == "0" {
		tries = bindTries
	}
	for range tries {
		var l net.Listener
		if l, err = net.Listen("tcp", address); err != nil {
			break
		}
		at := l.Addr().(*net.TCPAddr)
		var packets *net.UDPConn
		if packets, err = net.ListenUDP("udp", &net.UDPAddr{IP: at.IP, Port: at.Port, Zone: at.Zone}); err == nil {
			_ = packets.SetReadBuffer(packetBuffer)
			return l, packets, nil
		}
		err = errors.Join(err, l.Close())
	}
	return nil, nil, fmt.Errorf("listen for other nodes: %w", err)
}

// maxHellos bounds the hellos in progress on one helloListener; see ConnLimit.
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

// Listen accepts the connections that other nodes open for a protocol, hellos exchanged. There may
// be one helloListener a protocol at a time. It accepts when the mux runs; the caller closes it.
func (p *Port) Listen(protocol string) net.Listener {
	l := &helloListener{
		listener: p.opts.Mux.Protocol(protocol),
		hello:    func(c net.Conn) (net.Conn, error) { return p.answer(c, protocol) },
		log:      p.opts.Logger,
		conns:    make(chan net.Conn),
		done:     make(chan struct{}),
		pending:  NewConnLimit(maxHellos, p.opts.Known),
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
			l.wg.Go(func() { l.take(c) })
		} else {
			_ = c.Close()
		}
	}
}

func (l *helloListener) take(c net.Conn) {
	known, err := l.hello(c)
	l.pending.Remove(c)
	if err != nil {
		l.log.Debug("connection refused", "remote", c.RemoteAddr(), "err", err)
		_ = c.Close()
		return
	}
	select {
	case l.conns <- known:
	case <-l.done:
		_ = known.Close()
	}
}

// stop aborts all hellos.
func (l *helloListener) stop() {
	l.once.Do(func() {
		close(l.done)
		l.pending.Close()
	})
}

// Accept waits for the next connection whose hello succeeded.
func (l *helloListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close stops accepting and waits for the hellos in progress.
func (l *helloListener) Close() error {
	l.stop()
	err := l.listener.Close()
	l.wg.Wait()
	return err
}

// Addr is the address of the helloListener.
func (l *helloListener) Addr() net.Addr { return l.listener.Addr() }
