package health

import (
	"cmp"
	"errors"
	"fmt"

	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// Errors of Ready.
var (
	errWaiting   = errors.New("this node is waiting to become a member of a cluster")
	errNotMember = errors.New("this node is no longer a member of its cluster, and leaves notifications to the other nodes")
)

// Ready returns nil if the node is ready. An error means that alerts should go to other nodes, or
// that a rolling update must wait.
//
// A node without a cluster is ready once it sends notifications on its own. This matters if each
// node is started only after the previous one is ready, because the first node would otherwise wait
// forever for the others.
//
// A node that has discovered a cluster becomes ready once it is a voter. If it were ready earlier,
// a rolling update could take down the majority. It stops waiting if the cluster has no quorum
// while a peer stays absent, because that peer may be started only after this node is ready.
//
// A former member is ready while it sends notifications. It does so whenever it cannot reach a node
// that has a quorum.
//
// A node that cannot load the cluster's configuration is not ready. Otherwise a rolling update would
// carry the cause to all nodes, and none would notify.
func (r *Reporter) Ready() error {
	if rev := r.opts.Configs.Unloadable(); rev != 0 {
		return errors.New(doctor.DescribeUnloadable(rev))
	}
	s := r.opts.Cluster.Status()
	notifying := !r.opts.Dispatcher.DegradedSince().IsZero() && !r.opts.Dispatcher.DefersToPeers() && r.opts.Configs.Running() != nil
	if s.Node.Joining && (!notifying || s.Node.SeesCluster) {
		return fmt.Errorf("%w: it is waiting for the latest state and for its vote", errWaiting)
	}
	switch s.Node.State {
	case model.StateWaiting:
		if !notifying || s.Node.SeesCluster {
			return fmt.Errorf("%w: it is waiting for %s", errWaiting, cmp.Or(s.Node.Waiting, "the other nodes"))
		}
	case model.StateRemoved:
		if !notifying {
			return errNotMember
		}
	}
	return nil
}
