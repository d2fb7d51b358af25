package clustertest

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
)

// Host is a machine on a Network. Only IPv4 is supported.
type Host struct {
	net        *Network
	ip         string
	generation int
}

// Address returns the host's address with the given port.
func (h *Host) Address(port int) string { return net.JoinHostPort(h.ip, strconv.Itoa(port)) }

// Listen accepts streams on a port. It fails if the port is in use.
func (h *Host) Listen(port int) (net.Listener, error) {
	if err := h.checkAlive(); err != nil {
		return nil, err
	}
	address := h.Address(port)
	l := &listener{net: h.net, address: address, backlog: make(chan *conn, 64), done: make(chan struct{})}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.net.listeners[address] != nil {
		return nil, fmt.Errorf("listen on %s: address already in use", address)
	}
	h.net.listeners[address] = l
	return l, nil
}

// Dial opens a stream to host:port.
func (h *Host) Dial(ctx context.Context, address string) (net.Conn, error) {
	return h.net.dial(ctx, h, address)
}

// Resolve returns the addresses registered with Network.Name. An IP address resolves to itself.
func (h *Host) Resolve(_ context.Context, host string) ([]string, error) {
	if net.ParseIP(host) != nil {
		return []string{host}, nil
	}
	ips := h.net.lookUp(h.ip, host)
	if len(ips) == 0 {
		return nil, fmt.Errorf("lookup %s: no such host", host)
	}
	return ips, nil
}

type listener struct {
	net     *Network
	address string
	backlog chan *conn
	done    chan struct{}
	once    sync.Once
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close stops accepting and resets the connections in the backlog.
func (l *listener) Close() error {
	l.once.Do(func() {
		l.net.mu.Lock()
		if l.net.listeners[l.address] == l {
			delete(l.net.listeners, l.address)
		}
		l.net.mu.Unlock()
		close(l.done)
		for {
			select {
			case c := <-l.backlog:
				_ = c.Close()
			default:
				return
			}
		}
	})
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return addr(l.address) }

// addr is an IP:port as a net.Addr.
type addr string

// Network implements net.Addr.
func (a addr) Network() string { return "tcp" }

// String implements net.Addr.
func (a addr) String() string { return string(a) }
