package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"tocsin/dispatcher/loop"
)

// Sockets holds the stream and packet sockets that gossip uses.
type Sockets struct {
	// Streams and Packets must have the same address. Gossip closes both.
	Streams net.Listener
	Packets net.PacketConn
	// Dial opens a stream to host:port.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

func (s Sockets) close() error { return errors.Join(s.Streams.Close(), s.Packets.Close()) }

// transport runs memberlist over the cluster port. memberlist does not use contexts, so Shutdown
// aborts its pending calls. Otherwise a stopping node would wait for the connect timeout of a dead
// peer.
type transport struct {
	sockets Sockets
	in      chan *memberlist.Packet
	conns   chan net.Conn
	ctx     context.Context
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	mu     sync.Mutex // guards dialed
	dialed map[*dialedConn]struct{}
}

var _ memberlist.Transport = (*transport)(nil)

// maxPacket is the maximum size of a UDP packet.
const maxPacket = 1 << 16

// readRetryDelay is the delay after a failed packet read.
const readRetryDelay = 100 * time.Millisecond

func newTransport(s Sockets) *transport {
	t := &transport{sockets: s, in: make(chan *memberlist.Packet), conns: make(chan net.Conn), dialed: make(map[*dialedConn]struct{})}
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
			loop.Sleep(t.ctx, readRetryDelay)
			continue
		}
		if n == 0 {
			continue // memberlist requires at least one byte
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
			return // the listener was closed
		}
		select {
		case t.conns <- c:
		case <-t.ctx.Done():
			_ = c.Close()
		}
	}
}

// FinalAdvertiseAddr returns the address chosen by advertiseAddress.
func (t *transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	parsed := net.ParseIP(ip)
	if ipv4 := parsed.To4(); ipv4 != nil {
		parsed = ipv4
	}
	return parsed, port, nil
}

// WriteTo sends a packet. It must not wrap the error, because memberlist inspects its type.
func (t *transport) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := netip.ParseAddrPort(address)
	if err == nil {
		_, err = t.sockets.Packets.WriteTo(b, net.UDPAddrFromAddrPort(to))
	}
	return time.Now(), err
}

// PacketCh returns the channel of incoming packets.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.in }

// StreamCh returns the channel of incoming streams.
func (t *transport) StreamCh() <-chan net.Conn { return t.conns }

// DialTimeout opens a stream.
func (t *transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	c, err := t.sockets.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	conn := &dialedConn{Conn: c, owner: t}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		_ = c.Close()
		return nil, t.ctx.Err()
	}
	t.dialed[conn] = struct{}{}
	return conn, nil
}

// Shutdown closes all dialed streams and the sockets.
func (t *transport) Shutdown() error {
	t.cancel()
	t.mu.Lock()
	for c := range t.dialed {
		_ = c.Conn.Close()
	}
	clear(t.dialed)
	t.mu.Unlock()
	err := t.sockets.close()
	t.wg.Wait()
	return err
}

// dialedConn is a stream that this node has opened.
type dialedConn struct {
	net.Conn
	owner *transport
}

// Close implements net.Conn.
func (c *dialedConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.dialed, c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}
