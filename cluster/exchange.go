package cluster

import (
	"context"
	"errors"
	"net"

	"tocsin/cluster/peers"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// The node gives the alert exchange its peers and connections. Package exchange owns the protocol.

// ExchangePeer is another node that alerts are exchanged with.
type ExchangePeer struct {
	ID model.NodeID
	// Address is host:port of its port between nodes.
	Address string
	// Alive: gossip sees it. One that gossip does not see may still be reached.
	Alive bool
}

// ExchangePeers returns all other nodes of the cluster, ordered by ID: Raft's members, and live nodes
// that only gossip knows. It returns none while this node has no cluster.
func (n *Node) ExchangePeers() []ExchangePeer {
	if n.identity.Get().Cluster == "" {
		return nil
	}
	var out []ExchangePeer
	for _, p := range n.Peers.ListPeers() {
		if p.Self || p.Raft == "" || !p.IsMember() && (!p.Alive || p.Waiting) {
			continue
		}
		out = append(out, ExchangePeer{ID: p.ID, Address: p.Raft, Alive: p.Alive})
	}
	return out
}

// ExchangeListener accepts the connections of DialExchange, from Run on. It refuses other clusters,
// but not other generations of this one. The caller closes it before it opens another.
func (n *Node) ExchangeListener() net.Listener {
	return n.port.Listen(transport.ProtocolExchange)
}

// DialExchange opens a connection to the ExchangeListener of another node.
// Errors: transport.ErrOtherCluster, and those of the network.
func (n *Node) DialExchange(ctx context.Context, address string) (net.Conn, error) {
	return n.port.Dial(ctx, "", address, transport.ProtocolExchange)
}

// SwapOverlays is offline.Deliveries.Swap. It does nothing across generations, or if one of the two
// nodes was removed: only gossip carries overlays then.
func (n *Node) SwapOverlays(ctx context.Context, address string) error {
	err := n.Offline.Swap(ctx, address)
	if errors.Is(err, peers.ErrOtherIncarnation) || errors.Is(err, pki.ErrRemoved) {
		return nil
	}
	return err
}
