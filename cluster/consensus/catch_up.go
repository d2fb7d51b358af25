package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/cluster/transport"
)

// ErrLagging is the cause of a CatchUp error if the leader responded, but this node did not apply
// the leader's entries in time.
var ErrLagging = errors.New("this node is behind the leader")

// CatchUp waits until this node's state includes every write that any node
// acknowledged before the call, so that a local read after it is linearizable.
// It costs one log entry. If ctx has no deadline, it waits for Timing.ProposeTimeout.
// The error is a *NoQuorumError.
func (r *Raft) CatchUp(ctx context.Context) error {
	ctx, cancel := r.withDeadline(ctx)
	defer cancel()
	for attempt := 0; ; attempt++ {
		index, err := r.readIndex(ctx)
		if err == nil {
			if err = r.opts.Machine.WaitApplied(ctx, index); err != nil {
				err = fmt.Errorf("%w: %w", ErrLagging, err)
			}
		}
		if err == nil {
			return nil
		}
		if !r.waitRetry(ctx, attempt, false) {
			return r.NoQuorum(err)
		}
	}
}

// readIndex returns a log index that covers all acknowledged writes. If the leader does not
// respond, readIndex gives up after the time that it usually takes to elect a new one.
func (r *Raft) readIndex(ctx context.Context) (uint64, error) {
	if t := r.term.Load(); t != nil {
		return t.readIndex(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, 3*r.opts.Timing.ElectionTimeout)
	defer cancel()
	return r.requestIndex(ctx, transport.RouteReadIndex)
}

// readIndex proves that this node still leads, and returns its applied index.
//
// The proof is a committed entry. Raft's VerifyLeader is cheaper but proves less: it
// counts non-voters, and responses to heartbeats that were sent before the call.
func (t *Term) readIndex(ctx context.Context) (uint64, error) {
	if err := t.e.barrier(ctx); err != nil {
		return 0, err
	}
	return t.r.opts.Machine.View().Index(), nil
}

// barrier commits an empty entry and waits until all entries before it are applied.
func (e *engine) barrier(ctx context.Context) error {
	return e.await(ctx, func() raft.Future { return e.raft.Barrier(enqueueTimeout) })
}

// IsInSync reports whether this node has applied everything that the leader had applied a moment
// ago. It writes nothing and takes at most a second, so it can be polled. The response may come
// from a deposed leader, so use CatchUp instead before a decision that depends on the state.
func (r *Raft) IsInSync(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if !r.IsLeader() {
		index, err := r.requestIndex(ctx, transport.RouteIndex)
		if err != nil || r.opts.Machine.WaitApplied(ctx, index) != nil {
			return false
		}
	}
	return r.opts.Machine.View().Cluster() != ""
}

func (r *Raft) requestIndex(ctx context.Context, route transport.Route) (uint64, error) {
	b, err := r.callRemoteLeader(ctx, route, nil)
	if err != nil {
		return 0, err
	}
	index, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, errors.New("malformed response from the leader")
	}
	return index, nil
}
