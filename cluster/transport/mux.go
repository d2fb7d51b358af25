package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// MuxOptions configures a Mux.
type MuxOptions struct {
	// Listener accepts the connections. NewMux takes ownership of it.
	Listener net.Listener
	// TLS returns the configuration for each handshake. The Mux sets NextProtos.
	TLS TLSFunc
	// HandshakeTimeout limits how long a connection may take to name its protocol. The default is 5
	// s.
	HandshakeTimeout time.Duration
	// MaxUnidentified limits the connections that have not named a protocol yet, and MaxGossip
	// limits gossip streams. Both default to 64. See ConnLimit.
	MaxUnidentified, MaxGossip int
	// IsKnownHost is passed to NewConnLimit. It is called for each connection.
	IsKnownHost func(host string) bool
	// OnHandshakeError, if set, is called for each connection whose handshake fails, including
	// plaintext connections to a TLS port. It is called concurrently.
	OnHandshakeError func(from net.Addr, err error)
	Logger           *slog.Logger // default: discard
}

// Mux accepts connections and routes each to the listener for its protocol.
type Mux struct {
	opts MuxOptions
	wg   sync.WaitGroup
	done chan struct{}

	unidentified, gossip *ConnLimit

	mu        sync.Mutex // guards the fields below
	listeners map[string]*protocolListener
	conns     map[net.Conn]struct{}
	closed    bool
}

// Accept can fail temporarily, usually for lack of file descriptors. Giving up would isolate the
// node until it restarts, so the Mux retries with exponential backoff for as long as the listener
// is open.
const (
	minAcceptDelay = 50 * time.Millisecond
	maxAcceptDelay = time.Second
)

// NewMux returns a Mux for opts.Listener. It accepts no connections until Run is called.
func NewMux(opts MuxOptions) *Mux {
	if opts.HandshakeTimeout <= 0 {
		opts.HandshakeTimeout = 5 * time.Second
	}
	if opts.MaxUnidentified <= 0 {
		opts.MaxUnidentified = 64
	}
	if opts.MaxGossip <= 0 {
		opts.MaxGossip = 64
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	return &Mux{
		opts:         opts,
		unidentified: NewConnLimit(opts.MaxUnidentified, opts.IsKnownHost),
		gossip:       NewConnLimit(opts.MaxGossip, opts.IsKnownHost),
		done:         make(chan struct{}),
		listeners:    make(map[string]*protocolListener),
		conns:        make(map[net.Conn]struct{}),
	}
}

// Addr returns the address of the listener.
func (m *Mux) Addr() net.Addr { return m.opts.Listener.Addr() }

// Protocol returns a listener for the named protocol. Closing the listener affects neither the Mux
// nor accepted connections, and frees the name. Protocol panics if the name is in use.
func (m *Mux) Protocol(name string) net.Listener {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.listeners[name] != nil {
		panic(fmt.Sprintf("BUG: protocol %q already has a listener", name))
	}
	l := &protocolListener{mux: m, name: name, conns: make(chan net.Conn), done: make(chan struct{})}
	if m.closed {
		close(l.done)
		return l
	}
	m.listeners[name] = l
	return l
}

// Run accepts connections until ctx is canceled or the Mux is closed. It returns after all its
// goroutines have exited and all connections are closed.
func (m *Mux) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { _ = m.Close() })
	defer stop()
	m.accept(m.opts.Listener)
	err := m.Close()
	m.wg.Wait()
	return err
}

// accept accepts connections from l until l is closed.
func (m *Mux) accept(l net.Listener) {
	delay, logThrottle := minAcceptDelay, rate.Sometimes{Interval: time.Minute}
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			logThrottle.Do(func() { m.opts.Logger.Error("Failed to accept cluster connection; retrying", "err", err) })
			if !m.sleep(delay) {
				return
			}
			delay = min(2*delay, maxAcceptDelay)
			continue
		}
		delay = minAcceptDelay
		tuneRetransmits(c)
		if !m.unidentified.Add(c) {
			_ = c.Close()
			continue
		}
		if !m.track(c) {
			m.unidentified.Remove(c)
			_ = c.Close()
			continue
		}
		m.wg.Go(func() { m.serve(c) })
	}
}

// serve identifies the protocol of raw and passes the connection to its listener.
func (m *Mux) serve(raw net.Conn) {
	c, protocol, err := m.identify(raw)
	m.unidentified.Remove(raw)
	if err == nil && protocol == ProtocolGossip && !m.gossip.Add(raw) {
		err = errTooManyStreams
	}
	if err != nil {
		m.opts.Logger.Debug("Connection refused", "remote", raw.RemoteAddr(), "err", err)
		if m.opts.OnHandshakeError != nil {
			m.opts.OnHandshakeError(raw.RemoteAddr(), err)
		}
		m.drop(raw)
		return
	}
	tracked := &trackedConn{Conn: c, release: func() { m.gossip.Remove(raw); m.untrack(raw) }}
	if !m.route(tracked, protocol) {
		_ = tracked.Close()
	}
}

func (m *Mux) identify(raw net.Conn) (net.Conn, string, error) {
	if err := setTimeout(raw, m.opts.HandshakeTimeout); err != nil {
		return nil, "", err
	}
	c, protocol, err := m.handshake(raw)
	if err != nil {
		return nil, "", err
	}
	return c, protocol, setTimeout(raw, 0)
}

func (m *Mux) handshake(raw net.Conn) (net.Conn, string, error) {
	peeked, err := peekFirstByte(raw)
	switch {
	case err != nil:
		return nil, "", err
	case isGossip(peeked.first[0]):
		return peeked, ProtocolGossip, nil
	}
	c := tls.Server(peeked, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		GetConfigForClient: m.serverConfig,
	})
	if err := c.Handshake(); err != nil {
		var header tls.RecordHeaderError
		if errors.As(err, &header) && header.Conn != nil {
			explainTLS(raw, header.RecordHeader)
			return nil, "", errNotTLS
		}
		return nil, "", fmt.Errorf("tls handshake: %w", err)
	}
	return c, c.ConnectionState().NegotiatedProtocol, nil
}

// serverConfig returns the TLS configuration for the protocol that the client asks for. The
// handshake fails if that protocol has no listener.
func (m *Mux) serverConfig(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if len(hello.SupportedProtos) != 1 || hello.SupportedProtos[0] == ProtocolGossip || m.listener(hello.SupportedProtos[0]) == nil {
		// A node closes its listeners as it stops. With an open connection, TLS would report that to
		// the peer as an internal error.
		_ = hello.Conn.Close()
		return nil, errUnknownProtocol
	}
	cfg, err := m.opts.TLS(hello.SupportedProtos[0])
	if err != nil {
		return nil, fmt.Errorf("load tls configuration: %w", err)
	}
	cfg = cfg.Clone()
	cfg.NextProtos = hello.SupportedProtos
	return cfg, nil
}

func (m *Mux) listener(protocol string) *protocolListener {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.listeners[protocol]
}

// route passes c to the listener for protocol. It reports false if there is no listener, or if the
// listener does not accept c within the handshake timeout.
func (m *Mux) route(c net.Conn, protocol string) bool {
	l := m.listener(protocol)
	if l == nil {
		m.opts.Logger.Debug("Connection refused", "remote", c.RemoteAddr(), "protocol", protocol, "err", errUnknownProtocol)
		return false
	}
	wait := time.NewTimer(m.opts.HandshakeTimeout)
	defer wait.Stop()
	select {
	case l.conns <- c:
		return true
	case <-l.done:
	case <-m.done:
	case <-wait.C:
	}
	return false
}

// Close closes the listener and all connections. It is idempotent.
func (m *Mux) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil
	}
	m.closed = true
	close(m.done)
	for _, l := range m.listeners {
		l.closeLocked()
	}
	for c := range m.conns {
		_ = c.Close()
	}
	return m.opts.Listener.Close()
}

func (m *Mux) track(c net.Conn) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.conns[c] = struct{}{}
	return true
}

func (m *Mux) untrack(c net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.conns, c)
}

func (m *Mux) drop(c net.Conn) {
	m.untrack(c)
	_ = c.Close()
}

// sleep waits for d and reports whether the Mux is still open.
func (m *Mux) sleep(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-m.done:
		return false
	}
}

// setTimeout sets c's deadline to d from now, or clears it if d is 0.
func setTimeout(c net.Conn, d time.Duration) error {
	if d == 0 {
		return c.SetDeadline(time.Time{})
	}
	return c.SetDeadline(time.Now().Add(d))
}
