package health

import (
	"cmp"
	"errors"
	"fmt"

	"tocsin/fsm/model"
)

// Errors of Ready.
var (
	errWaiting   = errors.New("this node is waiting to become a member of a cluster")
	errNotMember = errors.New("this node is no longer a member of its cluster, and leaves notifications to the other nodes")
)

// Ready returns an error while alerts should go to other nodes, or while a rolling update must not
// continue.
//
// A node without a cluster is ready once it notifies on its own. Otherwise, if each node is started
// only when the previous one is ready, the nodes would never form a cluster. A node that has
// discovered a cluster is not ready until it is a voter, because a rolling update could otherwise
// take down the majority. A former member is ready only while it notifies, which it does if it
// reaches no node with a quorum.
func (r *Reporter) Ready() error {
	s := r.opts.Cluster.Status()
	notifying := !r.opts.Dispatcher.DegradedSince().IsZero() && !r.opts.Dispatcher.DefersToPeers() && r.opts.Configs.Running() != nil
	if s.Node.Joining {
		return fmt.Errorf("%w: it is waiting for the latest state and for its vote", errWaiting)
	}
	switch s.Node.State {
	case model.StateWaiting:
		if !notifying || s.Node.SeesCluster {
			return fmt.Errorf("%w: it is waiting for %s", errWaiting, cmp.Or(s.Node.Waiting, "the other nodes"))
		}
	case model.StateRemoved, model.StateLeftBehind:
		if !notifying {
			return errNotMember
		}
	}
	return nil
}
