package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Objection is a voter's refusal in AskVoters.
type Objection struct {
	Node model.NodeID
	Name string
	Text string
}

// askTimeout is the timeout of AskVoters.
const askTimeout = 5 * time.Second

// AskVoters passes body to Options.Question of every other live voter, and returns the objections,
// ordered by name. A voter that does not answer has none, because a dead node must not block a change.
func (n *Node) AskVoters(ctx context.Context, body []byte) []Objection {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	voters := n.Raft.Voters()
	var (
		mu  sync.Mutex // guards out
		out []Objection
		wg  sync.WaitGroup
	)
	for _, m := range n.Peers.Members() {
		if !m.Alive || m.Self || m.Meta.Raft == "" || !slices.Contains(voters, m.Meta.ID) {
			continue
		}
		wg.Go(func() {
			_, err := n.client.Call(ctx, m.Meta.Raft, transport.KindAskVoter, body)
			var refusal *transport.RemoteError
			switch {
			case errors.As(err, &refusal):
				mu.Lock()
				defer mu.Unlock()
				out = append(out, Objection{Node: m.Meta.ID, Name: m.Meta.Name, Text: refusal.Message})
			case err != nil:
				n.log.Warn("a voter could not be asked", "node", m.Meta.Name, "err", err)
			}
		})
	}
	wg.Wait()
	slices.SortFunc(out, func(a, b Objection) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// handleQuestion answers another node's AskVoters.
func (n *Node) handleQuestion(ctx context.Context, body []byte) error {
	if n.opts.Question == nil {
		return nil
	}
	if err := n.opts.Question(ctx, body); err != nil {
		return transport.Refusef("%v", err)
	}
	return nil
}
