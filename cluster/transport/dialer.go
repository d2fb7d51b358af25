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

// Dialer reaches the mux of another node.
type Dialer struct {
	// Dial opens the connection. Default: TCP.
	Dial DialFunc
	// TLS is asked for the configuration of every handshake; nil means no
	// TLS. NextProtos is filled in; ServerName must be set there if it is not
	// the host that is dialled.
	TLS func() (*tls.Config, error)
	// Timeout bounds dial and handshake together. Default 5 s.
	Timeout time.Duration
}

// Connect dials address and says which protocol is wanted.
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
	hasten(raw)
	c, err := d.introduce(ctx, raw, address, protocol)
	if err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("open %s to %s: %w", protocol, address, err)
	}
	return c, nil
}

func (d *Dialer) introduce(ctx context.Context, raw net.Conn, address, protocol string) (net.Conn, error) {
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
	return raw, deadlineIn(raw, 0)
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
			return nil, ErrOtherPort
		}
		return nil, fmt.Errorf("tls handshake: %w", err)
	}
	if got := c.ConnectionState().NegotiatedProtocol; got != protocol {
		return nil, fmt.Errorf("peer speaks %q: %w", got, ErrUnknownProtocol)
	}
	return c, nil
}

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", address)
}

// ErrNotTLS says that a connection began with neither TLS nor gossip. It got an answer that says so.
var ErrNotTLS = errors.New("it speaks no TLS")

// ErrOtherPort says that what listens at an address speaks no TLS.
var ErrOtherPort = errors.New("what listens there speaks no TLS; is it the port between nodes, 9094 unless it was changed?")

// notTLS is the answer to such a connection: its client has a wrong address, in
// a browser, in a probe or in a flag.
const notTLS = "This is the port between Tocsin's nodes. It speaks TLS, for nodes with a certificate of the cluster only. " +
	"The API is on another port, 9093 unless it was changed.\n"

// explainTLS says on a connection that is about to be closed what this port is.
func explainTLS(c net.Conn, began [5]byte) {
	text := notTLS
	if looksLikeHTTP(began[:]) {
		text = fmt.Sprintf("HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s",
			len(notTLS), notTLS)
	}
	_ = c.SetDeadline(time.Now().Add(lingerTime))
	if _, err := io.WriteString(c, text); err != nil {
		return
	}
	Linger(c)
}

// looksLikeHTTP reports whether a connection began as an HTTP/1 request does.
func looksLikeHTTP(began []byte) bool {
	for _, m := range []string{"GET ", "HEAD ", "POST ", "PUT ", "DELETE ", "OPTIONS ", "PATCH "} {
		if n := min(len(m), len(began)); bytes.Equal(began[:n], []byte(m[:n])) {
			return true
		}
	}
	return false
}

const (
	lingerTime  = time.Second
	lingerBytes = 16 << 10
)

// Linger waits a moment for the other side to read the answer before the
// connection is closed: a TCP connection that is closed while bytes wait to be
// read is reset, and what was said last is lost with it.
func Linger(c net.Conn) {
	c = untracked(c)
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_ = c.SetDeadline(time.Now().Add(lingerTime))
	_, _ = io.CopyN(io.Discard, c, lingerBytes)
}

// Handshaken is what TLS knows of a connection from a Mux or a Dialer; false if
// it has none.
func Handshaken(c net.Conn) (tls.ConnectionState, bool) {
	t, ok := untracked(c).(*tls.Conn)
	if !ok {
		return tls.ConnectionState{}, false
	}
	return t.ConnectionState(), true
}

func untracked(c net.Conn) net.Conn {
	if t, ok := c.(*trackedConn); ok {
		return t.Conn
	}
	return c
}
