package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cluster/nodeauth"
	"tocsin/fsm/model"
)

var (
	// errRefusedByPeer means that the other node rejected this node's hello or certificate.
	errRefusedByPeer = errors.New("refused by peer")
	// ErrOtherCluster means that a node or its data belongs to another cluster.
	ErrOtherCluster = errors.New("belongs to another cluster")
	// ErrOtherNode means that the node at an address is not the expected one, for example because
	// the machine lost its disk and came back as a new node.
	ErrOtherNode = errors.New("another node has its address")
)

// PortOptions configures a Port. Mux and IsKnownHost are needed only to listen. All other fields are
// required.
type PortOptions struct {
	Mux      *Mux
	Dialer   Dialer
	Trust    *nodeauth.Trust
	Refusals *nodeauth.Refusals
	// Self returns this node's current hello.
	Self func() Hello
	// Removed returns the nodes that were removed from the cluster, with the time of removal.
	Removed func() map[model.NodeID]time.Time
	// IsKnownHost reports whether host belongs to a member or a configured peer. See ConnLimit.
	IsKnownHost func(host string) bool
	// Now returns the corrected wall clock time.
	Now    func() time.Time
	Logger *slog.Logger
}

// Port dials and accepts authenticated connections between nodes. It is safe for concurrent use.
type Port struct {
	opts  PortOptions
	conns connSet
	// reportedRemoved is set when a peer reports that this node was removed.
	reportedRemoved atomic.Bool
	loggedNodes     sync.Map // IDs of nodes of other clusters that have been logged
	loggedCount     atomic.Int64
}

// NewPort returns a Port on top of opts.Mux.
func NewPort(opts PortOptions) *Port { return &Port{opts: opts} }

// IsReportedRemoved reports whether a peer has refused this node as removed, and no peer has
// accepted it since.
func (p *Port) IsReportedRemoved() bool { return p.reportedRemoved.Load() }

// Dial connects to the node with the given ID at address. An empty id accepts any node. Errors
// include ErrOtherNode, ErrOtherCluster and those of nodeauth.Trust.Verify.
func (p *Port) Dial(ctx context.Context, id model.NodeID, address, protocol string) (net.Conn, error) {
	c, err := p.opts.Dialer.Connect(ctx, address, protocol)
	if err != nil {
		return nil, err
	}
	alertsOnly := protocol == ProtocolExchange
	remote, err := p.greet(ctx, c, alertsOnly)
	if err == nil && id != "" && remote.Node != id {
		err = fmt.Errorf("node %s at %s: %w: %s", id, address, ErrOtherNode, remote.Node)
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return p.conns.add(c, remote.Node, alertsOnly), nil
}

// DialRPC opens an RPC connection.
func (p *Port) DialRPC(ctx context.Context, address string) (net.Conn, error) {
	return p.Dial(ctx, "", address, ProtocolRPC)
}

// DialRaft opens a Raft connection.
func (p *Port) DialRaft(ctx context.Context, id model.NodeID, address string) (net.Conn, error) {
	return p.Dial(ctx, id, address, ProtocolRaft)
}

// ListenRaft returns the listener for Raft connections.
func (p *Port) ListenRaft() net.Listener { return p.Listen(ProtocolRaft) }

// closeDelay is how long a removed node's connections stay open, so that it can learn of its
// removal.
const closeDelay = time.Second

// CloseRefused closes connections that would now be refused, because the peer was removed or used
// a key that has been replaced. A peer that was removed less than closeDelay ago keeps
// its connections for now, and CloseRefused returns the delay after which to call it again.
// Otherwise it returns 0.
func (p *Port) CloseRefused() (retryAfter time.Duration) {
	removed, now := p.opts.Removed(), p.opts.Now()
	for _, c := range p.conns.all() {
		removedAt, isRemoved := removed[c.node]
		switch {
		case errors.Is(p.opts.Trust.Verify(TLSState(c.Conn)), nodeauth.ErrUnknownKey):
		case !isRemoved || c.alertsOnly:
			continue
		case now.Sub(removedAt) < closeDelay:
			retryAfter = closeDelay
			continue
		}
		if err := c.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			p.opts.Logger.Debug("Failed to close connection to refused node", "err", err)
		}
	}
	return retryAfter
}

// HandshakeFailed logs a failed TLS handshake if the operator should know about it. With
// operator-provided certificates, an expired certificate fails at this stage.
func (p *Port) HandshakeFailed(from net.Addr, err error) {
	if errors.Is(err, errNotTLS) || p.opts.Trust.IsExternal() && !errors.Is(err, io.EOF) && !errors.Is(err, errUnknownProtocol) {
		p.opts.Refusals.Log(msgRefusedIncoming, from, err)
	}
}

// connSet holds the open connections that have passed the hello exchange.
type connSet struct {
	mu sync.Mutex // guards open
	// open is in order of arrival, so that a simulated run does not depend on memory addresses.
	open []*peerConn
}

// peerConn is a connection to an identified node. It removes itself from its connSet when closed.
type peerConn struct {
	net.Conn
	set        *connSet
	node       model.NodeID
	alertsOnly bool
}

func (g *connSet) add(c net.Conn, id model.NodeID, alertsOnly bool) net.Conn {
	k := &peerConn{Conn: c, set: g, node: id, alertsOnly: alertsOnly}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open = append(g.open, k)
	return k
}

func (g *connSet) all() []*peerConn {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.open)
}

// Close implements net.Conn.
func (k *peerConn) Close() error {
	k.set.mu.Lock()
	k.set.open = slices.DeleteFunc(k.set.open, func(c *peerConn) bool { return c == k })
	k.set.mu.Unlock()
	return k.Conn.Close()
}
