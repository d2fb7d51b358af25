package consensus

import (
	"context"
	"slices"
	"sync"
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
		return s.ID != e.id && !e.followers.isResponsive(raft.ServerID(s.ID))
	})
}

// heartbeatGap is the time after which a heartbeat is late. Raft sends the next heartbeat one to
// two tenths of HeartbeatTimeout after a response.
func (t Timing) heartbeatGap() time.Duration { return t.HeartbeatTimeout / 4 }

const (
	// maxIdleHold is how long heartbeats keep extending the hold on a repeated request.
	maxIdleHold = 5 * time.Second
	// maxIdleRoundTrip is the slowest heartbeat that allows a hold. A held request is sent before the
	// next entry, so it could delay that entry by a round trip.
	maxIdleRoundTrip = 10 * time.Millisecond
)

// idleFollowers holds back the requests that would tell a follower nothing new.
//
// Besides heartbeats, Raft sends each follower the commit index every 50 to 100 ms, even if the
// follower knows it. That is two thirds of an idle leader's requests. A longer CommitTimeout would
// also delay new commits and retries, and leave only the heartbeats on a lossy network. A held
// request instead continues as soon as the log grows, or a heartbeat fails or is late. To Raft, the
// hold looks like a slow network.
type idleFollowers struct {
	heartbeatGap time.Duration

	mu        sync.Mutex // guards the fields below
	lastIndex uint64     // of the newest entry, which may not be on disk yet
	// byID holds the followers that have responded to a heartbeat since the last entry.
	byID map[raft.ServerID]*idleFollower
}

type idleFollower struct {
	heartbeatAt time.Time
	// term and commit are those of the last accepted request that only carried the commit index.
	term, commit uint64
	hold         *time.Timer // ends the hold; nil if no request is held
	heldAt       time.Time
}

func newIdleFollowers(t Timing) *idleFollowers {
	return &idleFollowers{heartbeatGap: t.heartbeatGap(), byID: make(map[raft.ServerID]*idleFollower)}
}

// onlyCommits reports whether req has no entries, and says that all earlier entries are committed.
func onlyCommits(req *raft.AppendEntriesRequest) bool {
	return !isHeartbeat(req) && len(req.Entries) == 0 && req.LeaderCommitIndex == req.PrevLogEntry
}

// appending releases all requests. It must be called before the entries up to index are written, so
// that the requests travel while the disk syncs.
func (fs *idleFollowers) appending(index uint64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.lastIndex = index
	for id := range fs.byID {
		fs.release(id)
	}
}

// release forgets a follower and ends the hold on its request. The caller must hold fs.mu.
func (fs *idleFollowers) release(id raft.ServerID) {
	if f := fs.byID[id]; f != nil && f.hold != nil {
		f.hold.Reset(0)
	}
	delete(fs.byID, id)
}

// record notes the outcome of a request. A rejected heartbeat also ends the hold, because Raft
// ignores a newer term in the response to a heartbeat.
func (fs *idleFollowers) record(id raft.ServerID, req *raft.AppendEntriesRequest, accepted bool, took time.Duration) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	switch f := fs.byID[id]; {
	case !accepted || took > maxIdleRoundTrip:
		fs.release(id)
	case isHeartbeat(req) && f == nil:
		fs.byID[id] = &idleFollower{heartbeatAt: time.Now()}
	case isHeartbeat(req):
		f.heartbeatAt = time.Now()
		if f.hold != nil && time.Since(f.heldAt) < maxIdleHold {
			f.hold.Reset(fs.heartbeatGap)
		}
	case onlyCommits(req) && f != nil:
		f.term, f.commit = req.Term, req.LeaderCommitIndex
	}
}

// isResponsive reports whether the follower's last heartbeat was fast, and the next is not late.
func (fs *idleFollowers) isResponsive(id raft.ServerID) bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.byID[id]
	return f != nil && time.Since(f.heartbeatAt) < fs.heartbeatGap
}

// hold blocks while req would tell the follower nothing new, or until ctx is done. It reports whether
// req repeats a request that the follower has accepted.
func (fs *idleFollowers) hold(ctx context.Context, id raft.ServerID, req *raft.AppendEntriesRequest) (repeated bool) {
	fs.mu.Lock()
	f := fs.byID[id]
	if f == nil || !onlyCommits(req) || req.Term != f.term || req.LeaderCommitIndex != f.commit || f.commit != fs.lastIndex {
		fs.mu.Unlock()
		return false
	}
	t := time.NewTimer(fs.heartbeatGap - time.Since(f.heartbeatAt))
	f.hold, f.heldAt = t, time.Now()
	fs.mu.Unlock()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	t.Stop()
	if f.hold == t {
		f.hold = nil
	}
	return true
}
