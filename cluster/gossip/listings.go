package gossip

import (
	"context"
	"maps"
	"slices"
	"time"
)

// Listing records that a configured peer has resolved to an address.
type Listing struct {
	// Peer is the configured host:port.
	Peer string
	// Current is set if the latest lookup has returned the address too.
	Current bool
	seenAt  time.Time
}

// listingTTL is how long an address is remembered after it has left a name.
const listingTTL = 24 * time.Hour

// Listings resolves the configured peers again. It returns the addresses that the given elements of
// Options.Peers resolve to, or have resolved to since this node started. It returns nil if any lookup
// fails, because an address might then only seem to be gone.
func (g *Gossip) Listings(ctx context.Context, peers []string) map[string]Listing {
	configured := slices.DeleteFunc(g.resolvePeers(ctx), func(p ConfiguredPeer) bool { return !slices.Contains(peers, p.Peer) })
	if slices.ContainsFunc(configured, func(p ConfiguredPeer) bool { return len(p.Addresses) == 0 }) {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.recordListings(configured)
	out := maps.Clone(g.listings)
	maps.DeleteFunc(out, func(_ string, l Listing) bool { return !slices.Contains(peers, l.Peer) })
	for _, p := range configured {
		for _, address := range p.Addresses {
			out[address] = Listing{Peer: p.Peer, Current: true}
		}
	}
	return out
}

// recordListings remembers the addresses that names have resolved to. The caller must hold g.mu.
func (g *Gossip) recordListings(configured []ConfiguredPeer) {
	for _, p := range configured {
		for _, address := range p.Addresses {
			if address != p.Peer {
				g.listings[address] = Listing{Peer: p.Peer, seenAt: time.Now()}
			}
		}
	}
	maps.DeleteFunc(g.listings, func(_ string, l Listing) bool { return time.Since(l.seenAt) > listingTTL })
}
