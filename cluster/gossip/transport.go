package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// Sockets are the port that gossip travels on, for streams and for packets.
type Sockets struct {
	// Streams and Packets have the same address. Gossip closes both.
	Streams net.Listener
	Packets net.PacketConn
	// Dial opens a stream to host:port. Default: TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

func (s Sockets) close() error { return errors.Join(s.Streams.Close(), s.Packets.Close()) }

// transport carries memberlist over the port between nodes. memberlist knows no
// contexts: its calls end when the transport is shut down, else a node would wait
// out the connect timeout of a dead peer before it could stop.
type transport struct {
	sockets Sockets
	in      chan *memberlist.Packet
	conns   chan net.Conn
	ctx     context.Context
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	mu      sync.Mutex // guards dialled
	dialled map[*heldConn]struct{}
}

var _ memberlist.Transport = (*transport)(nil)

// maxPacket is the most that a UDP packet can hold.
const maxPacket = 1 << 16

// readAgain is the pause after a packet could not be read.
const readAgain = 100 * time.Millisecond

func newTransport(s Sockets) *transport {
	if s.Dial == nil {
		s.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", address)
		}
	}
	t := &transport{sockets: s, in: make(chan *memberlist.Packet), conns: make(chan net.Conn), dialled: make(map[*heldConn]struct{})}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.wg.Go(t.receive)
	t.wg.Go(t.accept)
	return t
}

func (t *transport) receive() {
	b := make([]byte, maxPacket)
	for t.ctx.Err() == nil {
		n, from, err := t.sockets.Packets.ReadFrom(b)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			select {
			case <-t.ctx.Done():
			case <-time.After(readAgain):
			}
			continue
		}
		if n == 0 {
			continue // memberlist wants a byte
		}
		select {
		case t.in <- &memberlist.Packet{Buf: append([]byte(nil), b[:n]...), From: from, Timestamp: time.Now()}:
		case <-t.ctx.Done():
		}
	}
}

func (t *transport) accept() {
	for {
		c, err := t.sockets.Streams.Accept()
		if err != nil {
			return // its owner has closed it
		}
		select {
		case t.conns <- c:
		case <-t.ctx.Done():
			_ = c.Close()
		}
	}
}

// FinalAdvertiseAddr is what advertise has found.
func (t *transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	parsed := net.ParseIP(ip)
	if short := parsed.To4(); short != nil {
		parsed = short
	}
	return parsed, port, nil
}

// WriteTo sends a packet. memberlist looks at the kind of the error.
func (t *transport) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := netip.ParseAddrPort(address)
	if err == nil {
		_, err = t.sockets.Packets.WriteTo(b, net.UDPAddrFromAddrPort(to))
	}
	return time.Now(), err
}

// PacketCh is where packets arrive.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.in }

// StreamCh is where streams arrive.
func (t *transport) StreamCh() <-chan net.Conn { return t.conns }

// DialTimeout opens a stream.
func (t *transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	c, err := t.sockets.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	held := &heldConn{Conn: c, owner: t}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		_ = c.Close()
		return nil, t.ctx.Err()
	}
	t.dialled[held] = struct{}{}
	return held, nil
}

// Shutdown hangs up everywhere and closes the sockets.
func (t *transport) Shutdown() error {
	t.cancel()
	t.mu.Lock()
	for c := range t.dialled {
		_ = c.Conn.Close()
	}
	clear(t.dialled)
	t.mu.Unlock()
	err := t.sockets.close()
	t.wg.Wait()
	return err
}

// heldConn is a stream that this node has opened.
type heldConn struct {
	net.Conn
	owner *transport
}

// Close closes the stream and forgets it.
func (c *heldConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.dialled, c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}

// Where UDP is blocked, memberlist probes over TCP, and that is all: other nodes learn of
// changed facts with the next full exchange, up to minutes later, and a node that missed
// one probe cannot object before it is declared dead. So this node makes a full exchange
// with each such member every second.
const (
	exchangeInterval = time.Second
	// A member is probed in turn with the others. Three rounds without an answer over
	// UDP, leastSilence at least, mean that it is blocked.
	silentRounds = 3
	leastSilence = 5 * time.Second
	// lostLately is how long a lost member gets exchanges, too: it may be there.
	lostLately = time.Minute
)

func (g *Gossip) runExchanges(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	var busy sync.Map // addresses: one that does not answer holds up no other
	for ctx.Err() == nil {
		for _, address := range g.withoutUDP() {
			if _, is := busy.LoadOrStore(address, true); is {
				continue
			}
			wg.Go(func() {
				defer busy.Delete(address)
				_, _ = g.list.Join([]string{address}) // runJoin says what is wrong
			})
		}
		select {
		case <-ctx.Done():
		case <-time.After(exchangeInterval):
		}
	}
}

// withoutUDP are the addresses of the members that answer no ping over UDP.
func (g *Gossip) withoutUDP() (out []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	silence := max(leastSilence, time.Duration(silentRounds*len(g.members))*g.opts.Timing.ProbeInterval)
	for _, m := range g.members {
		there := m.Alive || time.Since(m.Since) < lostLately
		if there && !m.Self && !g.isOtherCluster(m.Meta) && time.Since(m.Acked) > silence {
			out = append(out, m.Address)
		}
	}
	return out
}
