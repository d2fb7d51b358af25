package transport

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// The ALPN names of the protocols between nodes. Increase the version when a change is incompatible
// with older nodes.
const (
	ProtocolRaft     = "tocsin-raft/1"
	ProtocolRPC      = "tocsin-rpc/1"
	ProtocolExchange = "tocsin-exchange/1"
	// ProtocolEnroll is used by nodes that have no certificate yet.
	ProtocolEnroll = "tocsin-enrol/1"
)

// maxProtocolBytes limits the protocol name in the preamble. ALPN allows 255.
const maxProtocolBytes = 64

// magic starts the preamble of a connection without TLS. A length byte and the protocol name
// follow. The first byte differs from that of a TLS record and of a gossip stream, so a mismatch is
// detected immediately.
const magic = "tcs\x00"

var (
	// errBadPreamble means that a connection did not start with the preamble, for example because
	// the peer uses TLS and this node does not.
	errBadPreamble = errors.New("not a tocsin connection")
	// errUnknownProtocol means that the protocol has no listener.
	errUnknownProtocol = errors.New("unknown protocol")
	// errMuxClosed means that the Mux or the protocol's listener was closed.
	errMuxClosed = fmt.Errorf("mux closed: %w", net.ErrClosed)
)

func writePreamble(w io.Writer, protocol string) error {
	if len(protocol) == 0 || len(protocol) > maxProtocolBytes {
		return fmt.Errorf("protocol %q: %w", protocol, errUnknownProtocol)
	}
	b := append([]byte(magic), byte(len(protocol)))
	_, err := w.Write(append(b, protocol...))
	return err
}

func readPreamble(r io.Reader) (string, error) {
	var head [len(magic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return "", fmt.Errorf("read preamble: %w", err)
	}
	n := int(head[len(magic)])
	if string(head[:len(magic)]) != magic || n == 0 || n > maxProtocolBytes {
		return "", errBadPreamble
	}
	name := make([]byte, n)
	if _, err := io.ReadFull(r, name); err != nil {
		return "", fmt.Errorf("read preamble: %w", err)
	}
	return string(name), nil
}

// setTimeout sets c's deadline to d from now, or clears it if d is 0.
func setTimeout(c net.Conn, d time.Duration) error {
	if d == 0 {
		return c.SetDeadline(time.Time{})
	}
	return c.SetDeadline(time.Now().Add(d))
}

// ProtocolGossip identifies memberlist's streams. They have neither TLS nor a preamble, and are
// recognized by their first byte.
const ProtocolGossip = "gossip"

// A memberlist stream starts with a message type (the highest in use is 13) or with a label marker.
// TLS starts with 22, and HTTP and the preamble start with a letter.
const (
	lastGossipKind = 15
	gossipLabel    = 244
)

var errTooManyStreams = errors.New("too many gossip streams")

func isGossip(first byte) bool { return first <= lastGossipKind || first == gossipLabel }

// peekedConn is a connection that replays its first byte, which has already been read.
type peekedConn struct {
	net.Conn
	first []byte
}

func peekFirstByte(c net.Conn) (*peekedConn, error) {
	b := &peekedConn{Conn: c, first: make([]byte, 1)}
	_, err := io.ReadFull(c, b.first)
	return b, err
}

// Read implements net.Conn.
func (b *peekedConn) Read(p []byte) (int, error) {
	if len(b.first) == 0 || len(p) == 0 {
		return b.Conn.Read(p)
	}
	n := copy(p, b.first)
	b.first = b.first[n:]
	return n, nil
}
