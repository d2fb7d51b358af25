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
	ProtocolRPC      = "tocsin-rpc/2"
	ProtocolExchange = "tocsin-exchange/2"
	// ProtocolEnroll is used by nodes that do not have the cluster key.
	ProtocolEnroll = "tocsin-enroll/2"
)

var (
	// errUnknownProtocol means that the protocol has no listener.
	errUnknownProtocol = errors.New("unknown protocol")
	// errMuxClosed means that the Mux or the protocol's listener was closed.
	errMuxClosed = fmt.Errorf("mux closed: %w", net.ErrClosed)
)

// setTimeout sets c's deadline to d from now, or clears it if d is 0.
func setTimeout(c net.Conn, d time.Duration) error {
	if d == 0 {
		return c.SetDeadline(time.Time{})
	}
	return c.SetDeadline(time.Now().Add(d))
}

// ProtocolGossip identifies memberlist's streams. They do not use TLS, and are
// recognized by their first byte.
const ProtocolGossip = "gossip"

// A memberlist stream starts with a message type (the highest in use is 13) or with a label marker.
// TLS starts with 22, and HTTP starts with a letter.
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
