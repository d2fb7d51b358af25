package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/fsm/model"
)

// errSilenced says that this node's Raft may not be heard any more.
var errSilenced = errors.New("raft is silenced on this node")

// streamLayer carries one instance of Raft. Once silenced, nothing of that
// instance gets out and nothing gets in, whatever it still does.
type streamLayer struct {
	port    Port
	accept  net.Listener
	address string // as advertised
	ctx     context.Context
	cancel  context.CancelFunc

	mu       sync.Mutex // guards the rest
	conns    map[*streamConn]struct{}
	silenced bool
}

var _ raft.StreamLayer = (*streamLayer)(nil)

func newStreamLayer(port Port, address string) *streamLayer {
	s := &streamLayer{port: port, accept: port.ListenRaft(), address: address, conns: make(map[*streamConn]struct{})}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Dial reaches the Raft of another node, and of no other that has its address.
func (s *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	id, at := unnamed(address)
	c, err := s.port.DialRaft(ctx, id, at)
	if err != nil {
		return nil, err
	}
	return s.track(c)
}

// Accept takes a connection of another node.
func (s *streamLayer) Accept() (net.Conn, error) {
	c, err := s.accept.Accept()
	if err != nil {
		return nil, err
	}
	return s.track(c)
}

func (s *streamLayer) track(c net.Conn) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.silenced {
		_ = c.Close()
		return nil, errSilenced
	}
	t := &streamConn{Conn: c, layer: s}
	s.conns[t] = struct{}{}
	return t, nil
}

// silence closes every connection and lets none in or out from now on.
func (s *streamLayer) silence() {
	s.mu.Lock()
	s.silenced = true
	conns := s.conns
	s.conns = nil
	s.mu.Unlock()
	s.cancel()
	for c := range conns {
		_ = c.Conn.Close()
	}
}

// Close stops accepting.
func (s *streamLayer) Close() error {
	s.silence()
	return s.accept.Close()
}

// Addr is the advertised address.
func (s *streamLayer) Addr() net.Addr { return address(s.address) }

type streamConn struct {
	net.Conn
	layer *streamLayer
}

// Close closes the connection.
func (c *streamConn) Close() error {
	c.layer.mu.Lock()
	delete(c.layer.conns, c)
	c.layer.mu.Unlock()
	return c.Conn.Close()
}

// address is a host:port as a net.Addr.
type address string

// Network is tcp.
func (address) Network() string { return "tcp" }

// String is host:port.
func (a address) String() string { return string(a) }

// addressBook finds a node by its ID: the other nodes know its address of today, the
// configuration that of the day it was added.
type addressBook struct{ r *Raft }

// ServerAddr is where a node is now, with its ID in front: see named.
func (b addressBook) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	node := model.NodeID(id)
	at := b.r.Address(node)
	switch {
	case at == "":
		return "", fmt.Errorf("address of node %s: %w", id, ErrUnknownPeer)
	case node == b.r.opts.Self:
		return raft.ServerAddress(at), nil // advertised as it is
	}
	return named(node, at), nil
}

// Address is where a node says that it is or, if it is not heard of, where it was when it was
// added; "" if it is no member either.
func (r *Raft) Address(id model.NodeID) string {
	cfg, _ := r.Configuration()
	s, _ := cfg.Find(id)
	return cmp.Or(r.opts.Others.Address(id), s.Address)
}

// named is an address that only the node with that ID is to be reached at. Raft
// itself asks whoever listens there: a machine that lost its disk and came back
// as a new node, with an empty log, would give the vote of the node that it was,
// and a node without the newest entries could win with it.
func named(id model.NodeID, address string) raft.ServerAddress {
	return raft.ServerAddress(string(id) + "@" + address)
}

// unnamed takes a named address apart. A plain one has no ID.
func unnamed(a raft.ServerAddress) (id model.NodeID, address string) {
	if name, at, ok := strings.Cut(string(a), "@"); ok {
		return model.NodeID(name), at
	}
	return "", string(a)
}
