package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// DialFunc opens a stream to host:port.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

// Dialer connects to the Mux of another node.
type Dialer struct {
	// Dial opens the underlying connection. The default is TCP.
	Dial DialFunc
	// TLS returns the configuration for each handshake. The Dialer sets NextProtos, and ServerName
	// defaults to the dialed host. If TLS is nil, connections are not encrypted.
	TLS func() (*tls.Config, error)
	// Timeout limits the dial and the handshake together. The default is 5 s.
	Timeout time.Duration
}

// Connect dials address and negotiates protocol.
func (d *Dialer) Connect(ctx context.Context, address, protocol string) (net.Conn, error) {
	timeout := d.Timeout
	if timeout <= 0 {
		timeout = 5 * time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	dial := d.Dial
	if dial == nil {
		dial = dialTCP
	}
	raw, err := dial(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", address, err)
	}
	tuneRetransmits(raw)
	c, err := d.negotiate(ctx, raw, address, protocol)
	if err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("open %s to %s: %w", protocol, address, err)
	}
	return c, nil
}

func (d *Dialer) negotiate(ctx context.Context, raw net.Conn, address, protocol string) (net.Conn, error) {
	if d.TLS != nil {
		return d.clientTLS(ctx, raw, address, protocol)
	}
	deadline, _ := ctx.Deadline()
	if err := raw.SetDeadline(deadline); err != nil {
		return nil, err
	}
	if err := writePreamble(raw, protocol); err != nil {
		return nil, err
	}
	return raw, setTimeout(raw, 0)
}

func (d *Dialer) clientTLS(ctx context.Context, raw net.Conn, address, protocol string) (net.Conn, error) {
	cfg, err := d.TLS()
	if err != nil {
		return nil, fmt.Errorf("load tls configuration: %w", err)
	}
	cfg = cfg.Clone()
	cfg.NextProtos = []string{protocol}
	cfg.MinVersion = max(cfg.MinVersion, tls.VersionTLS13)
	if cfg.ServerName == "" {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		cfg.ServerName = host
	}
	c := tls.Client(raw, cfg)
	if err := c.HandshakeContext(ctx); err != nil {
		var header tls.RecordHeaderError
		if errors.As(err, &header) {
			return nil, errWrongPort
		}
		return nil, fmt.Errorf("tls handshake: %w", err)
	}
	if got := c.ConnectionState().NegotiatedProtocol; got != protocol {
		return nil, fmt.Errorf("peer speaks %q: %w", got, errUnknownProtocol)
	}
	return c, nil
}

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", address)
}

// errNotTLS means that an incoming connection started with neither TLS nor gossip.
var errNotTLS = errors.New("client does not use TLS")

// errWrongPort means that the server at a dialed address does not use TLS.
var errWrongPort = errors.New("server does not use TLS; check that this is the cluster port (9094 by default)")

// notTLSMessage is sent to plaintext clients, typically a browser, a probe or a flag with the wrong
// port.
const notTLSMessage = "This is Tocsin's cluster port. It requires TLS and a certificate of the cluster. " +
	"The API is on another port (9093 by default).\n"

// explainTLS writes notTLSMessage to c, as an HTTP response if the client sent HTTP.
func explainTLS(c net.Conn, prefix [5]byte) {
	text := notTLSMessage
	if looksLikeHTTP(prefix[:]) {
		text = fmt.Sprintf("HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s",
			len(notTLSMessage), notTLSMessage)
	}
	_ = c.SetDeadline(time.Now().Add(lingerTimeout))
	if _, err := io.WriteString(c, text); err != nil {
		return
	}
	Linger(c)
}

// looksLikeHTTP reports whether prefix is the start of an HTTP/1 request.
func looksLikeHTTP(prefix []byte) bool {
	for _, m := range []string{"GET ", "HEAD ", "POST ", "PUT ", "DELETE ", "OPTIONS ", "PATCH "} {
		if n := min(len(m), len(prefix)); bytes.Equal(prefix[:n], []byte(m[:n])) {
			return true
		}
	}
	return false
}

const (
	lingerTimeout = time.Second
	lingerBytes   = 16 << 10
)

// Linger gives the peer time to read the last response before c is closed. Closing a TCP connection
// with unread input resets it, which discards data that the peer has not read yet.
func Linger(c net.Conn) {
	c = unwrapConn(c)
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_ = c.SetDeadline(time.Now().Add(lingerTimeout))
	_, _ = io.CopyN(io.Discard, c, lingerBytes)
}

// TLSState returns the TLS state of a connection from a Mux or a Dialer. It reports false if the
// connection does not use TLS.
func TLSState(c net.Conn) (tls.ConnectionState, bool) {
	t, ok := unwrapConn(c).(*tls.Conn)
	if !ok {
		return tls.ConnectionState{}, false
	}
	return t.ConnectionState(), true
}

func unwrapConn(c net.Conn) net.Conn {
	if t, ok := c.(*trackedConn); ok {
		return t.Conn
	}
	return c
}
