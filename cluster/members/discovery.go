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
	// censusInterval is the time between two rounds of requests; after censusOften it grows to
	// censusRarely. censusTime is the timeout of a round.
	censusInterval = 500 * time.Millisecond
	censusRarely   = 3 * time.Second
	censusOften    = time.Minute
	censusTime     = 2 * time.Second
)

// census holds the peers' latest answers.
type census struct {
	peers    *peers.Peers
	ca       *enroll.CA
	enroller *enroll.Client
	client   *transport.Client

	mu    sync.Mutex // guards the rest
	begun time.Time  // when the peers were asked first
	asked time.Time
	found []bootstrap.Peer
	// enough is since when there are enough peers to found a cluster; zero: there are
	// not.
	enough time.Time
}

// take asks all peers, if it is time to.
func (c *census) take(ctx context.Context) {
	if c.peers.Gossip() == nil {
		return
	}
	c.mu.Lock()
	due := c.isDue()
	c.mu.Unlock()
	addresses, unresolved, ok := c.peers.Gossip().Named()
	if !due || !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, censusTime)
	defer cancel()
	found := make([]bootstrap.Peer, 0, len(addresses)+len(unresolved))
	for _, a := range addresses {
		if !c.peers.IsOwnAddress(a) {
			found = append(found, bootstrap.Peer{At: a})
		}
	}
	var wg sync.WaitGroup
	for i := range found {
		wg.Go(func() { c.askWho(ctx, &found[i]) })
	}
	wg.Wait()
	for i := range found {
		if c.peers.IsSelf(found[i].Node.ID) {
			// This address is forwarded back to this node. Count it as a peer that is down, so that
			// the majority does not shrink.
			found[i].Node = bootstrap.Node{}
		}
	}
	for _, name := range unresolved {
		found = append(found, bootstrap.Peer{At: name})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked, c.found = time.Now(), found
}

// isDue reports whether it is time to ask the peers. c.mu is held.
func (c *census) isDue() bool {
	if c.begun.IsZero() {
		c.begun = time.Now()
	}
	if time.Since(c.begun) > censusOften {
		return time.Since(c.asked) >= censusRarely
	}
	return time.Since(c.asked) >= censusInterval
}

// askWho asks who a peer is, and notes whether that may be trusted.
func (c *census) askWho(ctx context.Context, p *bootstrap.Peer) {
	if !c.ca.IsOff() {
		p.Node, p.Trusted, p.Err = c.enroller.AskWho(ctx, p.At)
		return
	}
	// The handshake has verified the operator's certificate, so the answer is trusted.
	var b []byte
	if b, p.Err = c.client.Call(ctx, p.At, transport.KindWho, nil); p.Err == nil {
		p.Trusted, p.Err = true, json.Unmarshal(b, &p.Node)
	}
}

// answerOf is what a peer answered last, while this node had no cluster.
func (c *census) answerOf(id model.NodeID) bootstrap.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.found {
		if p.Node.ID == id {
			return p.Node
		}
	}
	return bootstrap.Node{}
}

// ids are the peers that have answered, nil if none was asked yet.
func (c *census) ids() (out []model.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.asked.IsZero() {
		return nil
	}
	out = []model.NodeID{}
	for _, p := range c.found {
		if p.Node.ID != "" {
			out = append(out, p.Node.ID)
		}
	}
	return out
}

// view combines the peers' answers with this node's own.
func (c *census) view(self bootstrap.Node, expect int) bootstrap.View {
	v := bootstrap.View{Self: self, Expect: expect}
	v.Proof, v.Prove = c.enroller.ProofWanted()
	c.mu.Lock()
	defer c.mu.Unlock()
	v.Peers = slices.Clone(c.found)
	if !c.enough.IsZero() {
		v.Ready = time.Since(c.enough)
	}
	return v
}

// noteEnough records since when there are enough peers to found a cluster.
func (c *census) noteEnough(is bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !is:
		c.enough = time.Time{}
	case c.enough.IsZero():
		c.enough = time.Now()
	}
}
