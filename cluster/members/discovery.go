package members

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/enroll"
	"tocsin/cluster/peers"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// A node without a cluster asks its peers who they are, on the port between nodes. It cannot rely on
// gossip, which is not authenticated yet and whose UDP port may be closed.

const (
	// discoveryInterval is the time between two rounds of requests; after censusOften it grows to
	// censusRarely. censusTime is the timeout of a round.
	discoveryInterval     = 500 * time.Millisecond
	slowDiscoveryInterval = 3 * time.Second
	slowDiscoveryDelay    = time.Minute
	discoveryTimeout      = 2 * time.Second
)

// discovery holds the peers' latest answers.
type discovery struct {
	peers    *peers.Peers
	ca       *enroll.CA
	enroller *enroll.Client
	client   *transport.Client

	mu        sync.Mutex // guards the rest
	startedAt time.Time  // when the peers were asked first
	polledAt  time.Time
	results   []bootstrap.Peer
	// enoughSince is since when there are enough peers to found a cluster; zero: there are
	// not.
	enoughSince time.Time
}

// poll asks all peers, if it is time to.
func (d *discovery) poll(ctx context.Context) {
	if d.peers.Gossip() == nil {
		return
	}
	d.mu.Lock()
	due := d.isDue()
	d.mu.Unlock()
	addresses, unresolved, ok := d.peers.Gossip().PeerAddresses()
	if !due || !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	results := make([]bootstrap.Peer, 0, len(addresses)+len(unresolved))
	for _, settings := range addresses {
		if !d.peers.IsOwnAddress(settings) {
			results = append(results, bootstrap.Peer{Address: settings})
		}
	}
	var wg sync.WaitGroup
	for i := range results {
		wg.Go(func() { d.describePeer(ctx, &results[i]) })
	}
	wg.Wait()
	for i := range results {
		if d.peers.IsSelf(results[i].Node.ID) {
			// This address is forwarded back to this node. Count it as a peer that is down, so that
			// the majority does not shrink.
			results[i].Node = bootstrap.Node{}
		}
	}
	for _, name := range unresolved {
		results = append(results, bootstrap.Peer{Address: name})
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.polledAt, d.results = time.Now(), results
}

// isDue reports whether it is time to ask the peers. c.mu is held.
func (d *discovery) isDue() bool {
	if d.startedAt.IsZero() {
		d.startedAt = time.Now()
	}
	if time.Since(d.startedAt) > slowDiscoveryDelay {
		return time.Since(d.polledAt) >= slowDiscoveryInterval
	}
	return time.Since(d.polledAt) >= discoveryInterval
}

// describePeer asks who a peer is, and notes whether that may be trusted.
func (d *discovery) describePeer(ctx context.Context, p *bootstrap.Peer) {
	if !d.ca.IsDisabled() {
		p.Node, p.Trusted, p.Err = d.enroller.Describe(ctx, p.Address)
		return
	}
	// The handshake has verified the operator's certificate, so the answer is trusted.
	var b []byte
	if b, p.Err = d.client.Call(ctx, p.Address, transport.KindIdentify, nil); p.Err == nil {
		p.Trusted, p.Err = true, json.Unmarshal(b, &p.Node)
	}
}

// lastResponse is what a peer answered last, while this node had no cluster.
func (d *discovery) lastResponse(id model.NodeID) bootstrap.Node {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.results {
		if p.Node.ID == id {
			return p.Node
		}
	}
	return bootstrap.Node{}
}

// ids are the peers that have answered, nil if none was asked yet.
func (d *discovery) ids() (out []model.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.polledAt.IsZero() {
		return nil
	}
	out = []model.NodeID{}
	for _, p := range d.results {
		if p.Node.ID != "" {
			out = append(out, p.Node.ID)
		}
	}
	return out
}

// view combines the peers' answers with this node's own.
func (d *discovery) view(self bootstrap.Node, expect int) bootstrap.View {
	v := bootstrap.View{Self: self, Expect: expect}
	v.RequiredProof, v.ProofAdvice = d.enroller.RequiredProof()
	d.mu.Lock()
	defer d.mu.Unlock()
	v.Peers = slices.Clone(d.results)
	if !d.enoughSince.IsZero() {
		v.EnoughFor = time.Since(d.enoughSince)
	}
	return v
}

// setEnough records since when there are enough peers to found a cluster.
func (d *discovery) setEnough(enough bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case !enough:
		d.enoughSince = time.Time{}
	case d.enoughSince.IsZero():
		d.enoughSince = time.Now()
	}
}
