package gossip

import (
	"time"

	"github.com/hashicorp/memberlist"

	"tocsin/fsm/model"
)

// markAcked records that a node has responded to a ping.
func (g *Gossip) markAcked(n *memberlist.Node) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m := g.members[model.NodeID(n.Name)]; m != nil {
		m.Acked = time.Now()
	}
}

// Ping sends the given number of concurrent UDP pings to a node, and reports whether any got a
// response within the probe timeout.
func (g *Gossip) Ping(id model.NodeID, count int) bool {
	m, ok := g.Member(id)
	if !ok || m.Address == "" {
		return false
	}
	to := udpAddress(m.Address)
	results := make(chan bool, count)
	for range count {
		go func() {
			_, err := g.list.Ping(string(id), to)
			results <- err == nil
		}()
	}
	acked := false
	for range count {
		acked = <-results || acked
	}
	if acked {
		g.markAcked(&memberlist.Node{Name: string(id)})
	}
	return acked
}

// udpAddress is an IP:port as a net.Addr.
type udpAddress string

// Network implements net.Addr.
func (udpAddress) Network() string { return "udp" }

// String implements net.Addr.
func (a udpAddress) String() string { return string(a) }
