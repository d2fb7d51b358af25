package app_test

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/fsm/model"
)

// block drops a protocol between all nodes, in both directions.
func (tc *testCluster) block(p clustertest.Protocol) {
	for i, a := range tc.nodes {
		for _, b := range tc.nodes[i+1:] {
			tc.net.Block(a.ip, b.ip, p)
		}
	}
}

// alertNames returns n alert names, each of which forms its own group.
func alertNames(prefix string, n int) []string {
	var out []string
	for i := range n {
		out = append(out, fmt.Sprintf("%s%02d", prefix, i))
	}
	return out
}

// isDegraded reports whether a node sends without a quorum.
func isDegraded(n *testNode) bool {
	return strings.Contains(n.do(http.MethodGet, "/api/tocsin/v1/status", "").Body.String(), "degraded_since")
}

// Everything works if only TCP gets through (I2).
func TestWithoutUDP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newSkewedCluster(t, 0, 0, 0)
		tc.simulatePrometheus(time.Minute, alertNames("a", 8)...)
		tc.block(clustertest.UDP)
		tc.simulatePrometheus(time.Minute, append(alertNames("a", 8), alertNames("b", 8)...)...)
		for _, n := range tc.nodes {
			if q := n.Cluster().Peers.Quorum(); !q.Held || q.Reachable != 3 {
				t.Errorf("quorum on %s = %+v, want it held with 3 reachable voters", n.ip, q)
			}
			if isDegraded(n) {
				t.Errorf("%s is degraded", n.ip)
			}
		}
		for _, name := range alertNames("a", 4) {
			tc.resolve(name)
		}
		tc.simulatePrometheus(time.Minute, append(alertNames("a", 8)[4:], alertNames("b", 8)...)...)
		tc.net.Heal()
		tc.simulatePrometheus(time.Minute, append(alertNames("a", 8)[4:], alertNames("b", 8)...)...)
		for _, name := range append(alertNames("a", 8), alertNames("b", 8)...) {
			tc.wantNotified(name, "firing", 1)
		}
		for _, name := range alertNames("a", 8)[:4] {
			tc.wantNotified(name, "resolved", 1)
		}
	})
}

// Without TCP there is no quorum, but gossip works, so one node notifies each group and informs the
// others (I10).
func TestWithoutTCP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newSkewedCluster(t, 0, 0, 0)
		tc.simulatePrometheus(time.Minute, alertNames("a", 8)...)
		tc.block(clustertest.TCP)
		tc.simulatePrometheus(30*time.Second, alertNames("a", 8)...)
		tc.simulatePrometheus(2*time.Minute, append(alertNames("a", 8), alertNames("b", 8)...)...)
		for _, n := range tc.nodes {
			if q := n.Cluster().Peers.Quorum(); q.Held || mayHaveQuorumElsewhere(q) {
				t.Errorf("quorum on %s = %+v, want none, here or elsewhere", n.ip, q)
			}
			if !isDegraded(n) {
				t.Errorf("%s is not degraded", n.ip)
			}
		}
		for _, name := range append(alertNames("a", 8), alertNames("b", 8)...) {
			tc.wantNotified(name, "firing", 1)
		}
		tc.net.Heal()
		tc.simulatePrometheus(2*time.Minute, append(alertNames("a", 8), alertNames("b", 8)...)...)
		for _, name := range append(alertNames("a", 8), alertNames("b", 8)...) {
			tc.wantNotified(name, "firing", 1)
			tc.wantNotified(name, "resolved", 0)
		}
		waitFor(t, time.Minute, "overlays are merged and states are equal", tc.isSettled)
	})
}

// narrowConn is a connection on a path that drops large packets while isNarrow is set. As with TCP,
// nothing that follows a lost packet arrives.
type narrowConn struct {
	net.Conn
	isNarrow *atomic.Bool
	stuck    atomic.Bool
}

// narrowWriteBytes is enough for a TLS handshake.
const narrowWriteBytes = 2000

func (c *narrowConn) Write(p []byte) (int, error) {
	if len(p) > narrowWriteBytes && c.isNarrow.Load() {
		c.stuck.Store(true)
	}
	if c.stuck.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// If the leader's heartbeats arrive but a large log entry doesn't, the quorum holds and no claim can
// end. A group with a live claim is still notified of a new alert (I10).
func TestLeaderCommitsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isNarrow atomic.Bool
		tc := newTestClusterWith(t, 3, func(n *testNode) {
			n.wrapConn = func(c net.Conn) net.Conn { return &narrowConn{Conn: c, isNarrow: &isNarrow} }
		})
		for _, n := range tc.nodes {
			tc.net.Delay(n.ip, "10.0.0.100", 500*time.Millisecond) // keeps the claim live for a moment
		}
		leader, _ := tc.leader()
		hasClaim := func() bool { return leader.Machine().View().ClaimCount() > 0 }
		tc.post(`{"alertname":"Down","instance":"a"}`, time.Now().Add(time.Hour))
		waitFor(t, 10*time.Second, "the group is claimed", hasClaim)
		isNarrow.Store(true)
		term := leader.Cluster().Status().Node.Term
		leader.do(http.MethodPost, "/api/v2/silences", strings.Replace(silenceJSON(), `"comment":"`, `"comment":"`+strings.Repeat("x", 4*narrowWriteBytes), 1))

		tc.post(`{"alertname":"Down","instance":"b"}`, time.Now().Add(time.Hour))
		// The limit is group_interval, the wait for the claim, and the delay of I10.
		waitFor(t, (30+15+22)*time.Second, "the second alert is notified", func() bool { return len(tc.receiver.notifications()) > 1 })
		if s := leader.Cluster().Status(); !hasClaim() || s.Node.Term != term || !s.Cluster.Quorum.Held {
			t.Fatalf("live claim = %t, term = %d, quorum = %+v; want the claim, term %d and a quorum", hasClaim(), s.Node.Term, s.Cluster.Quorum, term)
		}

		if got := len(tc.receiver.notifications()[1].Alerts); got != 2 {
			t.Errorf("the second notification has %d alerts, want 2", got)
		}

		// Duplicates may follow, because the first notification's claim could not be settled (I2).
		isNarrow.Store(false)
		waitFor(t, time.Minute, "overlays are merged and states are equal", tc.isSettled)
	})
}

// A node without a quorum holds back notifications for a while before it sends them on its own. If
// a leader or follower is partitioned repeatedly, each time for less than that period, nothing is
// notified twice.
func TestRepeatedShortPartitions(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc := newSkewedCluster(t, 0, 0, 0)
				var firing []string
				tc.simulatePrometheus(15*time.Second, "first")
				for i, seconds := range []int{1, 14, 3, 9, 13, 6, 14} {
					leader, followers := tc.leader()
					for leader == nil {
						time.Sleep(100 * time.Millisecond)
						leader, followers = tc.leader()
					}
					isolated := followers[0]
					if role == "leader" {
						isolated = leader
					}
					tc.partition(isolated, tc.nodes)
					time.Sleep(500 * time.Millisecond)
					firing = append(firing, alertNames(fmt.Sprintf("c%d-", i), 3)...)
					tc.postRound(firing...)
					time.Sleep(time.Duration(seconds)*time.Second - 500*time.Millisecond)
					tc.net.Heal()
					time.Sleep(time.Duration(1+i%4) * time.Second)
				}
				tc.simulatePrometheus(2*time.Minute, firing...)
				for _, name := range firing {
					tc.wantNotified(name, "firing", 1)
					tc.wantNotified(name, "resolved", 0)
				}
				waitFor(t, time.Minute, "overlays are merged and states are equal", tc.isSettled)
			})
		})
	}
}

// A partition that heals within 15 s, or that flaps, causes no duplicates.
func TestPartitionsThatHealSoon(t *testing.T) {
	for _, role := range []string{"leader", "follower", "all"} {
		for _, duration := range []time.Duration{15 * time.Second, 12 * time.Second, 4 * time.Second} {
			if role == "all" && duration < 10*time.Second {
				continue
			}
			t.Run(fmt.Sprintf("%s %v", role, duration), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testShortPartitions(t, role, duration) })
			})
		}
	}
}

func testShortPartitions(t *testing.T, role string, duration time.Duration) {
	s := newScenario(newTestCluster(t, 3))
	time.Sleep(10 * time.Second)
	n := 0
	fire := func() {
		s.fire(fmt.Sprintf("A%d", n))
		n++
	}
	for round := time.Duration(0); round < 36*time.Second; round += duration + 6*time.Second {
		leader, followers := s.leader()
		switch {
		case role == "all":
			s.isolate()
		case role == "leader" && leader != nil:
			s.partition(leader, s.nodes)
		default:
			s.partition(followers[0], s.nodes)
		}
		for range duration / (2 * time.Second) {
			fire()
			time.Sleep(2 * time.Second)
		}
		s.net.Heal()
		fire()
		time.Sleep(6 * time.Second)
	}
	time.Sleep(2 * time.Minute)
	for i := range n {
		s.wantNotified(fmt.Sprintf("A%d", i), "firing", 1, 1)
	}
}

// mayHaveQuorumElsewhere reports whether the other voters have a quorum, or whether enough voters
// are unreachable to have one without this node knowing.
func mayHaveQuorumElsewhere(q model.Quorum) bool {
	return q.Elsewhere || q.Voters-q.Reachable > q.Voters/2
}
