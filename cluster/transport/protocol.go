package transport

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// The protocols between nodes, as ALPN names. The number grows when a protocol
// changes so that old nodes cannot follow.
const (
	ProtocolRaft     = "tocsin-raft/1"
	ProtocolRPC      = "tocsin-rpc/1"
	ProtocolExchange = "tocsin-exchange/1"
	// ProtocolEnrol is for nodes that have no certificate yet.
	ProtocolEnrol = "tocsin-enrol/1"
)

// maxProtocolBytes bounds a protocol's name in the preamble; ALPN allows 255.
const maxProtocolBytes = 64

// The preamble of a connection without TLS: magic, one byte of length, the
// protocol's name. The first byte differs from those of a TLS record and of gossip, so
// a node that expects another kind notices at once.
const magic = "tcs\x00"

var (
	// ErrNotOurs says that a connection began with something else than the
	// preamble; perhaps a TLS handshake, where TLS is off.
	ErrNotOurs = errors.New("not a tocsin connection")
	// ErrUnknownProtocol says that nobody listens for the protocol here.
	ErrUnknownProtocol = errors.New("unknown protocol")
	// ErrClosed says that the mux or the protocol's listener was closed. It
	// wraps net.ErrClosed.
	ErrClosed = fmt.Errorf("mux closed: %w", net.ErrClosed)
)

func writePreamble(w io.Writer, protocol string) error {
	if len(protocol) == 0 || len(protocol) > maxProtocolBytes {
		return fmt.Errorf("protocol %q: %w", protocol, ErrUnknownProtocol)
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
		return "", ErrNotOurs
	}
	name := make([]byte, n)
	if _, err := io.ReadFull(r, name); err != nil {
		return "", fmt.Errorf("read preamble: %w", err)
	}
	return string(name), nil
}

// deadlineIn sets c's deadline, or clears it for d = 0.
func deadlineIn(c net.Conn, d time.Duration) error {
	if d == 0 {
		return c.SetDeadline(time.Time{})
	}
	return c.SetDeadline(time.Now().Add(d))
}

// ProtocolGossip are the streams of memberlist. They have neither TLS nor a name;
// their first byte distinguishes them from others.
const ProtocolGossip = "gossip"

// The first bytes of memberlist's streams: its kinds of messages, of which the
// last is 13, and the label that may come before them. TLS begins with 22, HTTP and
// the preamble with a letter.
const (
	lastGossipKind = 15
	gossipLabel    = 244
)

var errManyStreams = errors.New("too many streams of gossip")

func isGossip(first byte) bool { return first <= lastGossipKind || first == gossipLabel }

// begunConn is a connection whose first byte was read already, and is read again.
type begunConn struct {
	net.Conn
	first []byte
}

func begin(c net.Conn) (*begunConn, error) {
	b := &begunConn{Conn: c, first: make([]byte, 1)}
	_, err := io.ReadFull(c, b.first)
	return b, err
}

// Read gives the first byte, then the rest.
func (b *begunConn) Read(p []byte) (int, error) {
	if len(b.first) == 0 || len(p) == 0 {
		return b.Conn.Read(p)
	}
	n := copy(p, b.first)
	b.first = b.first[n:]
	return n, nil
}

// The questions between nodes. The numbers are part of the wire format. A handler that a kind
// is "for the leader" of answers VerdictNotLeader on other nodes.
const (
	KindPropose      uint8 = iota + 1 // an envelope, for the leader
	KindRenew                         // a claim to renew, for the leader
	KindIndex                         // how far the leader's state is
	KindProgress                      // how far a node's log is
	KindJoin                          // a node that wants to be a member, for the leader
	KindForm                          // a new cluster that is to be formed
	KindKeys                          // which keys a node goes by
	KindTransfer                      // leadership to hand over, for the leader
	KindOverlay                       // an overlay too large for gossip
	KindState                         // how a node is, and what its wall clock shows
	KindQuestion                      // what the program above asks the voters
	KindOverlays                      // what was sent without a quorum, against the same
	KindExamine                       // how a node and its machine are
	KindChangeMember                  // a member to change, for the leader
	KindWho                           // who a node is, from one without a cluster
	KindChecksum                      // the checksum of a node's state at a log index
	KindReadIndex                     // KindIndex after a proof of leadership, for the leader
	KindCheckJoin                     // whether a node would be added, for the leader
)

// Refuse is the refusal of a question that is not to be asked again.
func Refuse(format string, args ...any) error {
	return &Refusal{Verdict: VerdictRefused, Text: fmt.Sprintf(format, args...)}
}
