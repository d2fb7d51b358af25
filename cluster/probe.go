package cluster

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"tocsin/fsm/model"
)

// ProbeResult holds the results of probing another node; nil means reachable. GossipTCP is probed only if it
// differs from Raft's address.
type ProbeResult struct {
	Peer                          model.Peer
	RaftTCP, GossipTCP, GossipUDP error
}

// probeTimeout is the timeout of the probes. One of probePings pings must be answered.
const (
	probeTimeout = 3 * time.Second
	probePings   = 3
)

// errNoPong says that no ping over udp was answered.
var errNoPong = errors.New("no answer to a ping")

// ProbePeers probes all other members, with a TCP connection and with gossip's pings.
func (n *Node) ProbePeers(ctx context.Context) []ProbeResult {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var out []ProbeResult
	for _, p := range n.Peers.ListPeers() {
		if !p.Self && (p.IsMember() || p.Alive) && !n.Peers.IsOtherIncarnation(p.ID) {
			out = append(out, ProbeResult{Peer: p})
		}
	}
	var wg sync.WaitGroup
	for i := range out {
		r := &out[i]
		wg.Go(func() { r.RaftTCP = probeTCP(ctx, r.Peer.Raft) })
		if n.Peers.Gossip() == nil {
			continue
		}
		if r.Peer.Gossip != r.Peer.Raft {
			wg.Go(func() { r.GossipTCP = probeTCP(ctx, r.Peer.Gossip) })
		}
		wg.Go(func() {
			if !n.Peers.Gossip().Ping(r.Peer.ID, probePings) {
				r.GossipUDP = errNoPong
			}
		})
	}
	wg.Wait()
	return out
}

// probeTCP connects and hangs up.
func probeTCP(ctx context.Context, address string) error {
	if address == "" {
		return errNoAddress
	}
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return c.Close()
}
