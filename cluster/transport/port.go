package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cluster/pki"
	"tocsin/fsm/model"
)

var (
	// ErrRefusedBy says that the other node does not accept this one.
	ErrRefusedBy = errors.New("the other node refuses this one")
	// ErrOtherCluster says that data or a node of another cluster was met.
	ErrOtherCluster = errors.New("belongs to another cluster")
	// ErrOtherNode says that another node listens where one was looked for: its
	// machine lost its disk, perhaps.
	ErrOtherNode = errors.New("another node has its address")
)

// PortOptions say how a Port is made. All fields are needed, but Trust.
type PortOptions struct {
	Mux    *Mux
	Dialer Dialer
	// Trust is nil where there is no TLS.
	Trust    *pki.Trust
	Refusals *pki.Refusals
	// Self is what this node says of itself now.
	Self func() Hello
	// Check refuses a node of another generation of the cluster. why is the reason in the other
	// node's words. alertsOnly: the connection is only for alerts.
	Check func(h Hello, from string, alertsOnly bool) (why string, err error)
	// Removed are the nodes that were removed from the cluster, and when.
	Removed func() map[model.NodeID]time.Time
	// Known reports whether a member or a peer is at a host, for ConnLimit.
	Known func(host string) bool
	// Now is the corrected wall clock.
	Now    func() time.Time
	Logger *slog.Logger
}

// Port opens and takes the connections between nodes. All methods may be called from several
// goroutines.
type Port struct {
	opts  PortOptions
	conns conns
	// reportedRemoved: another node says that this one was removed.
	reportedRemoved atomic.Bool
	others          sync.Map // of nodes of other clusters that were logged
	otherCount      atomic.Int64
}

// NewPort makes a port on one that is open.
func NewPort(opts PortOptions) *Port { return &Port{opts: opts} }

// IsReportedRemoved reports whether another node has said that this one was removed, and none has
// welcomed it since.
func (p *Port) IsReportedRemoved() bool { return p.reportedRemoved.Load() }

// Dial opens a connection to the node of that ID, or with none to whatever node listens there.
// Errors: ErrOtherNode, ErrOtherCluster, ErrRefusedBy, those of PortOptions.Check and of the network.
func (p *Port) Dial(ctx context.Context, id model.NodeID, address, protocol string) (net.Conn, error) {
	c, err := p.opts.Dialer.Connect(ctx, address, protocol)
	if err != nil {
		return nil, err
	}
	alertsOnly := protocol == ProtocolExchange
	answer, err := p.greet(ctx, c, alertsOnly)
	if err == nil && id != "" && answer.Node != id {
		err = fmt.Errorf("node %s at %s: %w: %s", id, address, ErrOtherNode, answer.Node)
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return p.conns.add(c, answer.Node, alertsOnly), nil
}

// DialRPC opens a connection for questions.
func (p *Port) DialRPC(ctx context.Context, address string) (net.Conn, error) {
	return p.Dial(ctx, "", address, ProtocolRPC)
}

// DialRaft opens a connection of Raft's.
func (p *Port) DialRaft(ctx context.Context, id model.NodeID, address string) (net.Conn, error) {
	return p.Dial(ctx, id, address, ProtocolRaft)
}

// ListenRaft takes Raft's connections.
func (p *Port) ListenRaft() net.Listener { return p.Listen(ProtocolRaft) }

// closeDelay gives a removed node a moment to learn of it.
const closeDelay = time.Second

// CloseRefused closes the connections with nodes that would not be let in any more: that were
// removed a moment ago, or whose certificate is of an authority that was replaced. again is when
// to call it again because it is too early for some, 0 if it is for none.
func (p *Port) CloseRefused() (again time.Duration) {
	removed, now := p.opts.Removed(), p.opts.Now()
	for _, c := range p.conns.all() {
		at, isRemoved := removed[c.node]
		switch _, err := p.vet(c.Conn, c.alertsOnly); {
		case errors.Is(err, pki.ErrUnknownAuthority):
		case !isRemoved || c.alertsOnly:
			continue
		case now.Sub(at) < closeDelay:
			again = closeDelay
			continue
		}
		if err := c.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			p.opts.Logger.Debug("close a connection with a node that is not welcome any more", "err", err)
		}
	}
	return again
}

// HandshakeFailed is called for connections that got no further than the handshake. With the
// operator's own certificates that is where one that has expired is refused.
func (p *Port) HandshakeFailed(from net.Addr, err error) {
	if errors.Is(err, ErrNotTLS) || p.opts.Trust.External() && !errors.Is(err, io.EOF) {
		p.opts.Refusals.Say(refusedHere, from, err)
	}
}

// conns are the open connections whose other side is known.
type conns struct {
	mu   sync.Mutex // guards open
	open map[*knownConn]bool
}

// knownConn takes itself off the list when it is closed.
type knownConn struct {
	net.Conn
	list       *conns
	node       model.NodeID
	alertsOnly bool
}

func (g *conns) add(c net.Conn, id model.NodeID, alertsOnly bool) net.Conn {
	k := &knownConn{Conn: c, list: g, node: id, alertsOnly: alertsOnly}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open == nil {
		g.open = make(map[*knownConn]bool)
	}
	g.open[k] = true
	return k
}

func (g *conns) all() []*knownConn {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Collect(maps.Keys(g.open))
}

// Close closes the connection.
func (k *knownConn) Close() error {
	k.list.mu.Lock()
	delete(k.list.open, k)
	k.list.mu.Unlock()
	return k.Conn.Close()
}
