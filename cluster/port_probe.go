package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"tocsin/fsm/model"
)

// ProbeResult holds the results of probing another node's ports. A nil error means that the port is
// reachable.
type ProbeResult struct {
	Peer     model.Peer
	TCP, UDP error
}

// probeTimeout limits ProbePeers. ProbePeers sends up to probePings UDP pings to each node, and a
// single response proves that the port is reachable.
const (
	probeTimeout = 3 * time.Second
	probePings   = 3
)

// errNoPong means that no UDP ping got a response.
var errNoPong = errors.New("no response to ping")

// ProbePeers tests TCP and UDP connectivity to all other members.
func (n *Node) ProbePeers(ctx context.Context) []ProbeResult {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var results []ProbeResult
	for _, p := range n.Peers.ListPeers() {
		if !p.Self && (p.IsMember() || p.Alive) {
			results = append(results, ProbeResult{Peer: p})
		}
	}
	var wg sync.WaitGroup
	for i := range results {
		r := &results[i]
		wg.Go(func() { r.TCP = n.probeTCP(ctx, r.Peer.Raft) })
		if n.Peers.Gossip() == nil {
			continue
		}
		wg.Go(func() {
			if !n.Peers.Gossip().Ping(r.Peer.ID, probePings) {
				r.UDP = errNoPong
			}
		})
	}
	wg.Wait()
	return results
}

// probeTCP opens and closes a TCP connection.
func (n *Node) probeTCP(ctx context.Context, address string) error {
	if address == "" {
		return errNoAddress
	}
	c, err := n.opts.Transports.Dial(ctx, address)
	if err != nil {
		return err
	}
	return c.Close()
}

// IsTocsin reports whether address is the cluster port of a Tocsin node, which may be of any cluster.
func (n *Node) IsTocsin(ctx context.Context, address string) bool {
	_, err := n.enrollClient.Identify(ctx, address)
	return err == nil
}
