package consensus

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/cluster/clock"
)

// Pause waits between two rounds of a loop that polls the state of the cluster. It waits for d, or
// for up to clock.IdleInterval while the cluster is idle. A new log entry, a late heartbeat or a
// call of Wake ends the idle period. Pause reports false as soon as ctx is done.
func (r *Raft) Pause(ctx context.Context, d time.Duration) bool {
	if !r.isSteady() {
		r.pacer.Wake()
	}
	return r.pacer.Sleep(ctx, d)
}

// Wake ends the idle period of Pause. Call it after a change that is not in the log. It does not
// block.
func (r *Raft) Wake() { r.pacer.Wake() }

// isSteady reports whether heartbeats are so recent that the quorum cannot time out within
// clock.IdleInterval. An idle node therefore notices a lost quorum as early as a busy one.
func (r *Raft) isSteady() bool {
	e, t := r.engine.Load(), r.opts.Timing
	if e == nil || !r.HasQuorum() || t.heartbeatGap()+clock.IdleInterval >= t.LeaderLeaseTimeout {
		return false
	}
	if !e.isLeader() {
		return time.Since(e.raft.LastContact()) < t.heartbeatGap()
	}
	return !slices.ContainsFunc(e.configuration().Servers, func(s Server) bool {
		return s.ID != e.id && time.Since(e.trans.lastHeartbeat(raft.ServerID(s.ID))) >= t.heartbeatGap()
	})
}

// heartbeatGap is the time after which a heartbeat is late. Raft sends the next heartbeat one to
// two tenths of HeartbeatTimeout after a response.
func (t Timing) heartbeatGap() time.Duration { return t.HeartbeatTimeout / 4 }
