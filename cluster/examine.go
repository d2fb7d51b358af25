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

// Examination is another member's health report, or the error of asking for it.
type Examination struct {
	ID   model.NodeID
	Name string
	// Removed: it is no member any more, and still runs.
	Removed bool
	// Body is what its Options.Examine gave.
	Body []byte
	Err  error
}

// errNoAddress says that a member's address is not known.
var errNoAddress = errors.New("it is not known where it is")

// Examine asks all other members for their health, including those that gossip does not see, and waits
// until ctx ends at most. body is passed to their Options.Examine. The results are ordered by name.
func (n *Node) Examine(ctx context.Context, body []byte) []Examination {
	var (
		mu  sync.Mutex // guards out
		out []Examination
		wg  sync.WaitGroup
	)
	for _, p := range n.Peers.ListPeers() {
		if p.Self || !p.IsMember() && !p.Alive || n.Peers.IsOtherIncarnation(p.ID) {
			continue // a node of another generation would refuse; Status reports it
		}
		wg.Go(func() {
			x := Examination{ID: p.ID, Name: p.Name, Removed: !p.IsMember() && n.CA.IsRemoved(p.ID), Err: errNoAddress}
			if p.Raft != "" {
				x.Body, x.Err = n.client.Call(ctx, p.Raft, transport.KindExamine, body)
			}
			mu.Lock()
			defer mu.Unlock()
			out = append(out, x)
		})
	}
	wg.Wait()
	slices.SortFunc(out, func(a, b Examination) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return out
}

// handleExamine answers another node's Examine.
func (n *Node) handleExamine(ctx context.Context, body []byte) ([]byte, error) {
	if n.opts.Examine == nil {
		return nil, transport.Refusef("this node does not tell how it is")
	}
	return n.opts.Examine(ctx, body)
}
