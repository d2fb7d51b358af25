package consensus

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/cluster/clustertest"
)

// idleCluster is a cluster whose log has not changed for several seconds.
type idleCluster struct {
	*relayNetwork
	leader    *engine
	followers []*engine
	// requests counts the leader's requests other than heartbeats.
	requests atomic.Int64
	// stalled, if set, blocks heartbeats until the channel is closed.
	stalled atomic.Pointer[chan struct{}]
}

func withIdleCluster(t *testing.T, test func(*testing.T, *idleCluster)) {
	t.Helper()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c := &idleCluster{relayNetwork: &relayNetwork{t: t, net: clustertest.New(1), dir: dir, releaseVote: make(chan struct{})}}
		defer clustertest.Drain()
		close(c.releaseVote)
		c.allow(func(_, _ string, cmd any) bool {
			req, ok := cmd.(*raft.AppendEntriesRequest)
			if ok && !isHeartbeat(req) {
				c.requests.Add(1)
			} else if stalled := c.stalled.Load(); stalled != nil {
				<-*stalled
			}
			return true
		})
		all := []*engine{c.start("a", time.Second), c.start("b", time.Second), c.start("c", time.Second)}
		defer c.close(all...)
		c.waitUntil("a node leads", func() bool { return slices.ContainsFunc(all, (*engine).isLeader) })
		time.Sleep(3 * time.Second)
		i := slices.IndexFunc(all, (*engine).isLeader)
		c.leader, c.followers = all[i], slices.Concat(all[:i], all[i+1:])
		c.requests.Store(0)
		test(t, c)
	})
}

func TestIdleLeaderSendsLittleButHeartbeats(t *testing.T) {
	withIdleCluster(t, func(t *testing.T, c *idleCluster) {
		time.Sleep(4 * maxIdleHold)
		if n := c.requests.Load(); n < 6 || n > 10 {
			t.Errorf("%d requests in %v, want one per follower every %v", n, 4*maxIdleHold, maxIdleHold)
		}
	})
}

func TestIdleFollowersLearnCommitsWithoutDelay(t *testing.T) {
	withIdleCluster(t, func(t *testing.T, c *idleCluster) {
		began := time.Now()
		c.must(c.leader.raft.Apply(c.silence("s"), 0).Error())
		if took := time.Since(began); took > maxIdleRoundTrip {
			t.Errorf("the write took %v, want at most %v", took, maxIdleRoundTrip)
		}
		time.Sleep(2*raft.DefaultConfig().CommitTimeout + maxIdleRoundTrip)
		for _, e := range c.followers {
			if _, ok := e.state.machine.View().Silence("s"); !ok {
				t.Errorf("node %s has not applied the write after %v", e.id, time.Since(began))
			}
		}
	})
}

// On a lossy network, a heartbeat can wait for seconds until TCP retransmits it.
func TestIdleLeaderSurvivesStalledHeartbeats(t *testing.T) {
	withIdleCluster(t, func(t *testing.T, c *idleCluster) {
		stalled, term := make(chan struct{}), c.leader.raft.CurrentTerm()
		defer close(stalled)
		c.stalled.Store(&stalled)
		time.Sleep(maxIdleHold)
		if !c.leader.isLeader() || c.leader.raft.CurrentTerm() != term {
			t.Error("the leader stepped down although its other requests could reach the followers")
		}
	})
}
