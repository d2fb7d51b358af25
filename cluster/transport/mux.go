// Package transport is the connections between nodes: one port for all protocols (Mux), and
// questions with answers on one of them (Client, Server). Port decides who may connect. The package
// must not know Raft, who the peers are, what the protocols mean or what is asked.
//
// # The port
//
// A connection says first which protocol it wants: with TLS by ALPN, in the clear by a short
// preamble. Streams of gossip say nothing: their first byte distinguishes them from both. The Mux hands
// each connection to its protocol's listener. It reads the TLS configuration for every handshake,
// so certificates can be replaced without a restart. The port's packets are gossip's alone (see
// Listen).
//
// A connection that has not said what it wants within the handshake timeout is closed, and only a
// bounded number may be in that state (see ConnLimit). Streams of gossip have bounded places of
// their own. All accepted connections are closed with the Mux, so nothing reads from a dead node
// for ever.
//
// A client that speaks neither TLS nor gossip gets an error in plain text, a browser in HTTP. The protocols'
// owners judge certificates (see Handshaken).
//
// # Who may connect
//
// Every connection of a Port begins with a hello and its answer. So a node of another cluster, of another
// generation, or one that was removed is refused, with a reason, before any protocol starts: Raft's
// messages do not name their cluster. A connection needs a good certificate of this cluster (package pki),
// and a hello with the same name. Connections with a node that is removed later are closed.
//
// # Questions
//
// There is one connection for each peer, with many questions on it at a time, each with a number.
// Every question ends in an answer or in one of two errors. ErrNotSent: the other side cannot
// have seen it. ErrNoAnswer: it may have. Delivery depends on this difference. Frames, waiting
// questions and running handlers are bounded.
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
)

// MuxOptions say how a Mux accepts.
type MuxOptions struct {
	// Listeners are owned by the mux from NewMux on. Each takes all protocols.
	Listeners []net.Listener
	// TLS is asked for the configuration of every handshake; nil means no
	// TLS. NextProtos is filled in by the mux.
	TLS func() (*tls.Config, error)
	// HandshakeTimeout bounds the time until a connection has said what it
	// wants. Default 5 s.
	HandshakeTimeout time.Duration
	// MaxUnidentified bounds the connections that have not said it yet, and
	// MaxGossip the streams of gossip; see ConnLimit. Default 64 each.
	MaxUnidentified, MaxGossip int
	// Known is for NewConnLimit. It is called for each connection.
	Known func(host string) bool
	// Stranger is called, from several goroutines, for a connection that began
	// with what is not TLS though TLS is wanted, or whose handshake failed. May
	// be nil.
	Stranger func(from net.Addr, err error)
	Logger   *slog.Logger // default: discard
}

// Mux accepts connections and hands each to the listener of its protocol.
type Mux struct {
	opts MuxOptions
	wg   sync.WaitGroup
	done chan struct{}

	unidentified, gossip *ConnLimit

	mu        sync.Mutex // guards the rest
	listeners map[string]*listener
	conns     map[net.Conn]struct{}
	refused   uint64
	closed    bool
}

// Accepting may fail for a while, mostly because there are no file descriptors left. A node
// that gave up would be cut off from the others until it is started again, so it
// is tried for as long as the listener is open, at intervals that double.
const (
	acceptAgain  = 50 * time.Millisecond
	acceptAtMost = time.Second
	// sayAgain is how often that is logged.
	sayAgain = time.Minute
)

// NewMux makes a Mux over opts.Listener. It accepts nothing before Run.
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
		unidentified: NewConnLimit(opts.MaxUnidentified, opts.Known),
		gossip:       NewConnLimit(opts.MaxGossip, opts.Known),
		done:         make(chan struct{}),
		listeners:    make(map[string]*listener),
		conns:        make(map[net.Conn]struct{}),
	}
}

// Addr is the address of the first listener.
func (m *Mux) Addr() net.Addr { return m.opts.Listeners[0].Addr() }

// Protocol makes the listener for the named protocol. Closing it leaves the mux
// and the connections that it handed out alone; afterwards the protocol can be
// asked for again. It is an error of the caller to ask twice at a time.
func (m *Mux) Protocol(name string) net.Listener {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.listeners[name] != nil {
		panic(fmt.Sprintf("BUG: protocol %q is listened for twice", name))
	}
	l := &listener{mux: m, name: name, conns: make(chan net.Conn), done: make(chan struct{})}
	if m.closed {
		close(l.done)
		return l
	}
	m.listeners[name] = l
	return l
}

// Run accepts until ctx ends or the mux is closed, and returns when all of its
// goroutines have ended and all connections are closed.
func (m *Mux) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { _ = m.Close() })
	defer stop()
	var accepting sync.WaitGroup
	for _, l := range m.opts.Listeners {
		accepting.Go(func() { m.accept(l) })
	}
	accepting.Wait()
	err := m.Close()
	m.wg.Wait()
	return err
}

// accept takes connections from l until it is closed.
func (m *Mux) accept(l net.Listener) {
	pause, said := acceptAgain, time.Time{}
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			if time.Since(said) >= sayAgain {
				said = time.Now()
				m.opts.Logger.Error("connections of other nodes cannot be accepted; it is tried again", "err", err)
			}
			if !m.pause(pause) {
				return
			}
			pause = min(2*pause, acceptAtMost)
			continue
		}
		pause = acceptAgain
		hasten(c)
		if !m.unidentified.Add(c) {
			m.countRefused()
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

// serve finds out what c wants and hands it on.
func (m *Mux) serve(raw net.Conn) {
	c, protocol, err := m.identify(raw)
	m.unidentified.Remove(raw)
	if err == nil && protocol == ProtocolGossip && !m.gossip.Add(raw) {
		err = errManyStreams
	}
	if err != nil {
		m.opts.Logger.Debug("connection refused", "remote", raw.RemoteAddr(), "err", err)
		m.countRefused()
		if m.opts.Stranger != nil {
			m.opts.Stranger(raw.RemoteAddr(), err)
		}
		m.drop(raw)
		return
	}
	tracked := &trackedConn{Conn: c, release: func() { m.gossip.Remove(raw); m.forget(raw) }}
	if !m.hand(tracked, protocol) {
		m.countRefused()
		_ = tracked.Close()
	}
}

func (m *Mux) identify(raw net.Conn) (net.Conn, string, error) {
	if err := deadlineIn(raw, m.opts.HandshakeTimeout); err != nil {
		return nil, "", err
	}
	c, protocol, err := m.handshake(raw)
	if err != nil {
		return nil, "", err
	}
	return c, protocol, deadlineIn(raw, 0)
}

func (m *Mux) handshake(raw net.Conn) (net.Conn, string, error) {
	begun, err := begin(raw)
	switch {
	case err != nil:
		return nil, "", err
	case isGossip(begun.first[0]):
		return begun, ProtocolGossip, nil
	case m.opts.TLS == nil:
		protocol, err := readPreamble(begun)
		return raw, protocol, err
	}
	c := tls.Server(begun, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return m.serverConfig() },
	})
	if err := c.Handshake(); err != nil {
		var header tls.RecordHeaderError
		if errors.As(err, &header) && header.Conn != nil {
			explainTLS(raw, header.RecordHeader)
			return nil, "", ErrNotTLS
		}
		return nil, "", fmt.Errorf("tls handshake: %w", err)
	}
	protocol := c.ConnectionState().NegotiatedProtocol
	if protocol == "" {
		return nil, "", fmt.Errorf("tls handshake without ALPN: %w", ErrUnknownProtocol)
	}
	return c, protocol, nil
}

// serverConfig is the current configuration with the protocols that somebody
// listens for.
func (m *Mux) serverConfig() (*tls.Config, error) {
	cfg, err := m.opts.TLS()
	if err != nil {
		return nil, fmt.Errorf("load tls configuration: %w", err)
	}
	cfg = cfg.Clone()
	cfg.NextProtos = nil
	m.mu.Lock()
	defer m.mu.Unlock()
	for name := range m.listeners {
		if name != ProtocolGossip {
			cfg.NextProtos = append(cfg.NextProtos, name)
		}
	}
	return cfg, nil
}

// hand gives c to the listener of protocol. A listener that accepts nothing for
// the handshake timeout gets nothing.
func (m *Mux) hand(c net.Conn, protocol string) bool {
	m.mu.Lock()
	l := m.listeners[protocol]
	m.mu.Unlock()
	if l == nil {
		m.opts.Logger.Debug("connection refused", "remote", c.RemoteAddr(), "protocol", protocol, "err", ErrUnknownProtocol)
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

// Refused counts connections that were closed before a protocol took them.
func (m *Mux) Refused() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.refused
}

// Close stops accepting and closes every connection. It may be called at any
// time, more than once.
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
	var err error
	for _, l := range m.opts.Listeners {
		err = errors.Join(err, l.Close())
	}
	return err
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

func (m *Mux) forget(c net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.conns, c)
}

func (m *Mux) drop(c net.Conn) {
	m.forget(c)
	_ = c.Close()
}

func (m *Mux) countRefused() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refused++
}

// pause waits for d and reports whether the mux still is open.
func (m *Mux) pause(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-m.done:
		return false
	}
}
