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

const askTimeout = 5 * time.Second

// AskVoters passes body to Options.Question on every other live voter, and returns their
// objections, ordered by node name. A voter that does not respond within five seconds is assumed to
// have no objection, because a dead node must not block a change.
func (n *Node) AskVoters(ctx context.Context, body []byte) []model.Objection {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	voters := n.Raft.Voters()
	var (
		mu         sync.Mutex // guards objections
		objections []model.Objection
		wg         sync.WaitGroup
	)
	for _, m := range n.Peers.Members() {
		if !m.Alive || m.Self || m.Meta.Raft == "" || !slices.Contains(voters, m.Meta.ID) {
			continue
		}
		wg.Go(func() {
			reason, err := n.client.Call(ctx, m.Meta.Raft, transport.RouteAskVoter, body)
			var refusal *transport.RemoteError
			objection := model.Objection{Node: m.Meta.Name, Reason: reason}
			switch {
			case errors.As(err, &refusal):
				objection.Err = errors.New(refusal.Message)
			case err != nil:
				n.log.Warn("Failed to query voter", "node", m.Meta.Name, "err", err)
				return
			case len(reason) == 0:
				return
			}
			mu.Lock()
			defer mu.Unlock()
			objections = append(objections, objection)
		})
	}
	wg.Wait()
	slices.SortFunc(objections, func(a, b model.Objection) int { return cmp.Compare(a.Node, b.Node) })
	return objections
}

// handleQuestion serves a request from another node's AskVoters.
func (n *Node) handleQuestion(ctx context.Context, body []byte) ([]byte, error) {
	if n.opts.Question == nil {
		return nil, nil
	}
	objection, err := n.opts.Question(ctx, body)
	if err != nil {
		return nil, transport.Refusef("%v", err)
	}
	return objection, nil
}
