package consensus

import (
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

var errDisconnected = errors.New("raft is disconnected on this node")

// streamLayer provides the connections of one engine. Once it is disconnected, no message gets in
// or out, even if the engine keeps running.
type streamLayer struct {
	port     Port
	listener net.Listener
	address  string // advertised address
	ctx      context.Context
	cancel   context.CancelFunc

	mu           sync.Mutex // guards the fields below
	conns        map[*streamConn]struct{}
	disconnected bool
}

var _ raft.StreamLayer = (*streamLayer)(nil)

func newStreamLayer(port Port, address string) *streamLayer {
	s := &streamLayer{port: port, listener: port.ListenRaft(), address: address, conns: make(map[*streamConn]struct{})}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Dial implements raft.StreamLayer. If address includes a node ID, any other node at that address
// is refused.
func (s *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	id, hostPort := splitQualified(address)
	c, err := s.port.DialRaft(ctx, id, hostPort)
	if err != nil {
		return nil, err
	}
	return s.track(c)
}

// Accept implements net.Listener.
func (s *streamLayer) Accept() (net.Conn, error) {
	c, err := s.listener.Accept()
	if err != nil {
		return nil, err
	}
	return s.track(c)
}

func (s *streamLayer) track(c net.Conn) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.disconnected {
		_ = c.Close()
		return nil, errDisconnected
	}
	t := &streamConn{Conn: c, layer: s}
	s.conns[t] = struct{}{}
	return t, nil
}

// disconnect closes all connections and refuses new ones.
func (s *streamLayer) disconnect() {
	s.mu.Lock()
	s.disconnected = true
	conns := s.conns
	s.conns = nil
	s.mu.Unlock()
	s.cancel()
	for c := range conns {
		_ = c.Conn.Close()
	}
}

// Close implements net.Listener.
func (s *streamLayer) Close() error {
	s.disconnect()
	return s.listener.Close()
}

// Addr returns the advertised address.
func (s *streamLayer) Addr() net.Addr { return tcpAddr(s.address) }

// tcpAddr is a host:port as a net.Addr.
type tcpAddr string

// Network implements net.Addr.
func (tcpAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a tcpAddr) String() string { return string(a) }

// addressBook implements raft.ServerAddressProvider. It is needed because a node's address may have
// changed since the node was added to the configuration.
type addressBook struct{ r *Raft }

// ServerAddr returns a node's current address, qualified with its ID.
func (b addressBook) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	node := model.NodeID(id)
	hostPort := b.r.Address(node)
	switch {
	case hostPort == "":
		return "", fmt.Errorf("address of node %s: %w", id, ErrUnknownPeer)
	case node == b.r.opts.Self:
		return raft.ServerAddress(hostPort), nil // Raft advertises its own address, so it must not contain the ID
	}
	return qualifyAddress(node, hostPort), nil
}

// Address returns the address that a node advertises or, if that is unknown, its address in the
// configuration. It returns "" if neither exists.
func (r *Raft) Address(id model.NodeID) string {
	if advertised := r.opts.Peers.Address(id); advertised != "" {
		return advertised
	}
	cfg, _ := r.Configuration()
	s, _ := cfg.Find(id)
	return s.Address
}

// qualifyAddress returns "id@address", which makes Dial verify the node's ID. Raft itself trusts
// whichever node listens at an address. Suppose that a machine loses its disk and returns as a new
// node at the same address. It would vote in place of the old node, but with an empty log, and
// could help elect a leader that lacks committed entries.
func qualifyAddress(id model.NodeID, address string) raft.ServerAddress {
	return raft.ServerAddress(string(id) + "@" + address)
}

// splitQualified reverses qualifyAddress. id is empty for a plain address.
func splitQualified(a raft.ServerAddress) (id model.NodeID, address string) {
	if name, hostPort, ok := strings.Cut(string(a), "@"); ok {
		return model.NodeID(name), hostPort
	}
	return "", string(a)
}
