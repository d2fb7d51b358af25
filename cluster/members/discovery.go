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

// A node without a cluster discovers its peers by querying them on the cluster port. It cannot rely
// on gossip, because gossip is not authenticated yet and the UDP port may be blocked.

const (
	// discoveryInterval is the time between two polls. It grows to slowDiscoveryInterval after
	// slowDiscoveryDelay. discoveryTimeout limits one poll.
	discoveryInterval     = 500 * time.Millisecond
	slowDiscoveryInterval = 3 * time.Second
	slowDiscoveryDelay    = time.Minute
	discoveryTimeout      = 2 * time.Second
)

// discovery polls the configured peers and keeps their latest responses.
type discovery struct {
	peers    *peers.Peers
	ca       *enroll.CA
	enroller *enroll.Client
	client   *transport.Client

	mu        sync.Mutex // guards the fields below
	startedAt time.Time  // time of the first poll
	polledAt  time.Time
	results   []bootstrap.Peer
	// clusterSeenAt is the last poll at which a peer had a cluster.
	clusterSeenAt time.Time
	// enoughSince is when enough peers for a bootstrap became available. It is zero while there are
	// too few.
	enoughSince time.Time
}

// poll queries all peers, unless the last poll is too recent.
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
	for _, address := range addresses {
		if !d.peers.IsOwnAddress(address) {
			results = append(results, bootstrap.Peer{Address: address})
		}
	}
	var wg sync.WaitGroup
	for i := range results {
		wg.Go(func() { d.describePeer(ctx, &results[i]) })
	}
	wg.Wait()
	for i := range results {
		if d.peers.IsSelf(results[i].Node.ID) {
			// The address is forwarded back to this node. Count it as a peer that is down, so that
			// the required majority does not shrink.
			results[i].Node = bootstrap.Node{}
		}
	}
	for _, name := range unresolved {
		results = append(results, bootstrap.Peer{Address: name})
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.polledAt, d.results = time.Now(), results
	if slices.ContainsFunc(results, func(p bootstrap.Peer) bool { return p.Node.Cluster != "" }) {
		d.clusterSeenAt = d.polledAt
	}
}

// clusterMemory is how long a cluster is remembered after its nodes have stopped responding. They may
// only be restarting, as they do for an automatic recovery.
const clusterMemory = 2 * time.Minute

// sawCluster reports whether a peer has had a cluster within clusterMemory.
func (d *discovery) sawCluster() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.clusterSeenAt) < clusterMemory
}

// isDue reports whether the next poll is due. The caller must hold d.mu.
func (d *discovery) isDue() bool {
	if d.startedAt.IsZero() {
		d.startedAt = time.Now()
	}
	if time.Since(d.startedAt) > slowDiscoveryDelay {
		return time.Since(d.polledAt) >= slowDiscoveryInterval
	}
	return time.Since(d.polledAt) >= discoveryInterval
}

// describePeer queries the peer at p.Address and fills in the rest of p.
func (d *discovery) describePeer(ctx context.Context, p *bootstrap.Peer) {
	if !d.ca.IsDisabled() {
		p.Node, p.Trusted, p.Err = d.enroller.Describe(ctx, p.Address)
		return
	}
	// The TLS handshake has verified the operator's certificate, so the response is trusted.
	var b []byte
	if b, p.Err = d.client.Call(ctx, p.Address, transport.KindIdentify, nil); p.Err == nil {
		p.Trusted, p.Err = true, json.Unmarshal(b, &p.Node)
	}
}

// lastResponse returns a peer's response to the last poll, or the zero Node.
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

// lastResults returns the results of the last poll. They are shared and must not be modified.
func (d *discovery) lastResults() []bootstrap.Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.results
}

// respondingIDs returns the IDs of the peers that responded to the last poll. It returns nil before
// the first poll, and an empty slice if no peer responded.
func (d *discovery) respondingIDs() (out []model.NodeID) {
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

// view combines the peers' responses with this node's own description.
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

// setEnough records whether enough peers for a bootstrap are available.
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
