package transport

import (
	"io"
	"net"
)

// A memberlist stream starts with a message type (the highest in use is 13) or with a label marker.
// TLS starts with 22, and HTTP starts with a letter.
const (
	lastGossipKind = 15
	gossipLabel    = 244
)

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
