package peers

import (
	"net"
	"slices"
	"sync"
	"time"

	"tocsin/fsm/model"
)

// GossipAddress is the address that gossip advertises, "" when clustering is off.
func (ps *Peers) GossipAddress() string {
	if ps.gossip == nil {
		return ""
	}
	return ps.gossip.Address()
}

// Address is where a node says that its port between nodes is, this one included; "" if it is not
// heard of.
func (ps *Peers) Address(id model.NodeID) string {
	if id == ps.self {
		return ps.address
	}
	m, _ := ps.Member(id)
	return m.Meta.Raft
}

// IsOwnAddress reports whether this node listens at an address.
func (ps *Peers) IsOwnAddress(address string) bool {
	if address == ps.address || address == ps.GossipAddress() {
		return true
	}
	interfaces, err := net.InterfaceAddrs()
	return err == nil && listensAt(ps.opts.Bind, address, interfaces)
}

// listensAt reports whether who listens at bind on a machine with these interfaces listens
// at address. All of 127.0.0.0/8 is the machine itself: Debian has its name at 127.0.1.1.
func listensAt(bind, address string, interfaces []net.Addr) bool {
	host, port, err := net.SplitHostPort(address)
	bound, own, boundErr := net.SplitHostPort(bind)
	if err != nil || boundErr != nil || port != own || bound != "" && !net.ParseIP(bound).IsUnspecified() {
		return false // it listens at one address only
	}
	at := net.ParseIP(host)
	return at.IsLoopback() || slices.ContainsFunc(interfaces, func(a net.Addr) bool {
		ip, ok := a.(*net.IPNet)
		return ok && ip.IP.Equal(at)
	})
}

// transport.ConnLimit reserves half of its places for the machines of members and peers.

// knownHosts are the addresses of those machines, without ports.
type knownHosts struct {
	mu        sync.Mutex // guards the rest
	updatedAt time.Time
	set       map[string]bool
}

// knownHostsTTL is how long they are cached: during a flood of connections they are needed
// all the time.
const knownHostsTTL = time.Second

// IsKnownHost reports whether a member, or a peer that this node was given, is at an address.
// Gossip does not count: strangers may take part in it.
func (ps *Peers) IsKnownHost(host string) bool {
	ps.hosts.mu.Lock()
	defer ps.hosts.mu.Unlock()
	if time.Since(ps.hosts.updatedAt) >= knownHostsTTL {
		ps.hosts.updatedAt, ps.hosts.set = time.Now(), ps.collectKnownHosts()
	}
	return ps.hosts.set[host]
}

func (ps *Peers) collectKnownHosts() map[string]bool {
	var addresses []string
	if ps.gossip != nil {
		addresses, _, _ = ps.gossip.PeerAddresses()
	}
	for node := range ps.opts.Machine.View().Nodes() {
		addresses = append(addresses, node.Gossip, node.Raft)
	}
	out := make(map[string]bool, len(addresses))
	for _, a := range addresses {
		if host, _, err := net.SplitHostPort(a); err == nil {
			out[host] = true
		}
	}
	return out
}
