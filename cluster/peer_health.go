package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Examination is another node's health report, or the error from requesting it.
type Examination struct {
	ID   model.NodeID
	Name string
	// Removed is set if the node was removed from the cluster but is still running.
	Removed bool
	// Body is the result of the node's Options.Examine.
	Body []byte
	Err  error
}

// errNoAddress means that a member's address is unknown.
var errNoAddress = errors.New("address unknown")

// Examine passes body to Options.Examine on all other members, even those that gossip reports as
// down. It waits until all members have responded or ctx ends, and returns the results ordered by
// name.
func (n *Node) Examine(ctx context.Context, body []byte) []Examination {
	var (
		mu      sync.Mutex // guards results
		results []Examination
		wg      sync.WaitGroup
	)
	for _, p := range n.Peers.ListPeers() {
		if p.Self || !p.IsMember() && !p.Alive {
			continue
		}
		wg.Go(func() {
			result := Examination{ID: p.ID, Name: p.Name, Removed: !p.IsMember() && n.Enrollment.IsRemoved(p.ID), Err: errNoAddress}
			if p.Raft != "" {
				result.Body, result.Err = n.client.Call(ctx, p.Raft, transport.RouteExamine, body)
			}
			mu.Lock()
			defer mu.Unlock()
			results = append(results, result)
		})
	}
	wg.Wait()
	slices.SortFunc(results, func(a, b Examination) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return results
}

// handleExamine serves a request from another node's Examine.
func (n *Node) handleExamine(ctx context.Context, body []byte) ([]byte, error) {
	if n.opts.Examine == nil {
		return nil, transport.Refusef("this node does not provide health reports")
	}
	return n.opts.Examine(ctx, body)
}
