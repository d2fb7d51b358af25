package clustertest

import (
	"net"
	"os"
	"sync"
	"time"
)

// maxPackets limits a port's receive queue. Further packets are dropped.
const maxPackets = 256

// packetConn is an in-memory net.PacketConn.
type packetConn struct {
	host *Host
	port int
	in   chan packet
	done chan struct{}
	once sync.Once
}

type packet struct {
	body []byte
	from net.Addr
}

// Bind accepts streams and packets on a port.
func (h *Host) Bind(port int) (net.Listener, net.PacketConn, error) {
	l, err := h.Listen(port)
	if err != nil {
		return nil, nil, err
	}
	p := &packetConn{host: h, port: port, in: make(chan packet, maxPackets), done: make(chan struct{})}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.net.packets[h.Address(port)] = p
	return l, p, nil
}

// ReadFrom implements net.PacketConn.
func (p *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case got := <-p.in:
		return copy(b, got.body), got.from, nil
	case <-p.done:
		return 0, nil, net.ErrClosed
	}
}

// WriteTo implements net.PacketConn. The packet may be dropped silently.
func (p *packetConn) WriteTo(b []byte, to net.Addr) (int, error) {
	if p.isClosed() || p.host.checkAlive() != nil {
		return 0, net.ErrClosed
	}
	address := to.String()
	f, pass := p.host.net.admitPacket(link{p.host.ip, hostOf(address), UDP})
	if !pass {
		return len(b), nil
	}
	sent := packet{append([]byte(nil), b...), p.LocalAddr()}
	if f.delay > 0 {
		time.AfterFunc(f.delay, func() { p.host.net.deliver(sent, address) })
	} else {
		p.host.net.deliver(sent, address)
	}
	return len(b), nil
}

// admitPacket returns the link's fault and whether a packet gets through.
func (n *Network) admitPacket(l link) (fault, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f := n.fault(l)
	if f.cut || f.loss > 0 && n.rng.Float64() < f.loss {
		n.lost++
		return f, false
	}
	return f, true
}

func (n *Network) deliver(sent packet, address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	to := n.packets[address]
	if to == nil {
		return
	}
	select {
	case to.in <- sent:
	default:
		n.lost++
	}
}

func (p *packetConn) isClosed() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Close implements net.PacketConn.
func (p *packetConn) Close() error {
	p.once.Do(func() {
		p.host.net.mu.Lock()
		defer p.host.net.mu.Unlock()
		if address := p.host.Address(p.port); p.host.net.packets[address] == p {
			delete(p.host.net.packets, address)
		}
		close(p.done)
	})
	return nil
}

// LocalAddr implements net.PacketConn.
func (p *packetConn) LocalAddr() net.Addr { return addr(p.host.Address(p.port)) }

// SetDeadline, SetReadDeadline and SetWriteDeadline are not supported.
func (*packetConn) SetDeadline(time.Time) error      { return os.ErrNoDeadline }
func (*packetConn) SetReadDeadline(time.Time) error  { return os.ErrNoDeadline }
func (*packetConn) SetWriteDeadline(time.Time) error { return os.ErrNoDeadline }
