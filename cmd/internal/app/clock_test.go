package app_test

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// skewedCluster is a testCluster whose nodes' wall clocks can be set.
type skewedCluster struct {
	*testCluster
	skews  []atomic.Int64 // of each node's clock, in nanoseconds
	starts map[string]time.Time
	ends   map[string]time.Time
	// sourceSkew is how far the clock of Prometheus is ahead.
	sourceSkew time.Duration
}

// newSkewedCluster starts one node for each skew. Each node's clock is wrong by its skew from the
// start.
func newSkewedCluster(t *testing.T, skews ...time.Duration) *skewedCluster {
	t.Helper()
	tc := &skewedCluster{testCluster: newEmptyCluster(t), skews: make([]atomic.Int64, len(skews))}
	tc.starts, tc.ends = make(map[string]time.Time), make(map[string]time.Time)
	tc.receiver = newFakeReceiver(t, tc.net.Host("10.0.0.100"))
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte(testConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tc.stop)
	for i, skew := range skews {
		n := tc.newNode(i, len(skews), file)
		tc.skews[i].Store(int64(skew))
		n.opts.Now = func() time.Time { return time.Now().Add(time.Duration(tc.skews[i].Load())) }
		tc.nodes = append(tc.nodes, n)
		tc.start(n)
	}
	for _, n := range tc.nodes {
		waitFor(t, time.Minute, "the nodes form a cluster", func() bool { return isClosed(n.Ready()) })
	}
	time.Sleep(5 * time.Second)
	return tc
}

// simulatePrometheus posts alerts for the duration d. Every 15 s it posts the firing alerts, valid
// for a minute, and the recently resolved ones.
func (tc *skewedCluster) simulatePrometheus(d time.Duration, firing ...string) {
	tc.t.Helper()
	for range d / (15 * time.Second) {
		tc.postRound(firing...)
		time.Sleep(15 * time.Second)
	}
}

// postRound posts the firing and the recently resolved alerts once.
func (tc *skewedCluster) postRound(firing ...string) {
	tc.t.Helper()
	now := time.Now().Add(tc.sourceSkew)
	for _, name := range firing {
		if _, ok := tc.starts[name]; !ok {
			tc.starts[name] = now
		}
		tc.postAlert(name, now.Add(time.Minute))
	}
	for name, end := range tc.ends {
		if now.Sub(end) < 2*time.Minute {
			tc.postAlert(name, end)
		}
	}
}

// postAlert posts an alert to all nodes.
func (tc *skewedCluster) postAlert(name string, ends time.Time) {
	tc.t.Helper()
	body := fmt.Sprintf(`[{"labels":{"alertname":%q},"startsAt":%q,"endsAt":%q}]`, name,
		tc.starts[name].Format(time.RFC3339Nano), ends.Format(time.RFC3339Nano))
	for _, n := range tc.nodes {
		if w := n.do(http.MethodPost, "/api/v2/alerts", body); w.Code != http.StatusOK {
			tc.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
		}
	}
}

func (tc *skewedCluster) resolve(name string) { tc.ends[name] = time.Now().Add(tc.sourceSkew) }

// wantNotified checks how often an alert was notified with the given status.
func (tc *skewedCluster) wantNotified(name, status string, want int) {
	tc.t.Helper()
	if got := tc.receiver.notificationsFor(name, status); len(got) != want {
		tc.t.Errorf("%s is notified as %s %d times, want %d: %+v", name, status, len(got), want, got)
	}
}

// TestSetClockChangesNothing moves one node's wall clock forward and back while alerts start, fire
// and resolve (I16).
func TestSetClockChangesNothing(t *testing.T) {
	for _, c := range []struct {
		role string
		step time.Duration
	}{{"leader", time.Hour}, {"follower", -time.Hour}, {"leader", 4 * time.Second}} {
		t.Run(fmt.Sprintf("%s by %v", c.role, c.step), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc := newSkewedCluster(t, 0, 0, 0)
				leader, followers := tc.leader()
				skewedNode := leader
				if c.role == "follower" {
					skewedNode = followers[0]
				}
				tc.simulatePrometheus(time.Minute, "Before", "Before2", "Before3")
				tc.setSkew(skewedNode, c.step)
				tc.simulatePrometheus(2*time.Minute, "Before", "Before2", "Before3", "During", "During2", "During3")
				for _, name := range []string{"Before", "Before2", "Before3", "During", "During2", "During3"} {
					tc.wantNotified(name, "firing", 1)
					tc.wantNotified(name, "resolved", 0)
				}
				tc.resolve("Before")
				tc.resolve("During")
				tc.simulatePrometheus(time.Minute, "Before2", "Before3", "During2", "During3")
				tc.wantNotified("Before", "resolved", 1)
				tc.wantNotified("During", "resolved", 1)
				tc.setSkew(skewedNode, 0)
				tc.simulatePrometheus(2*time.Minute, "Before2", "Before3", "During2", "During3", "After")
				for _, name := range []string{"Before", "Before2", "Before3", "During", "During2", "During3", "After"} {
					tc.wantNotified(name, "firing", 1)
				}
				for _, name := range []string{"Before2", "Before3", "During2", "During3", "After"} {
					tc.wantNotified(name, "resolved", 0)
				}
				tc.wantNotified("Before", "resolved", 1)
				tc.wantNotified("During", "resolved", 1)
			})
		})
	}
}

// A clock that is already wrong when the node starts or restarts does not affect notifications
// (I16).
func TestWrongClockFromTheStart(t *testing.T) {
	for skewedIndex, skew := range []time.Duration{-time.Hour, 7 * time.Minute, time.Hour} {
		t.Run(fmt.Sprintf("node %d by %v", skewedIndex+1, skew), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				skews := make([]time.Duration, 3)
				skews[skewedIndex] = skew
				tc := newSkewedCluster(t, skews...)
				tc.simulatePrometheus(2*time.Minute, "A", "B", "C")
				n := tc.nodes[skewedIndex]
				if err := n.Close(context.Background()); err != nil {
					t.Fatal(err)
				}
				tc.start(n)
				tc.simulatePrometheus(2*time.Minute, "A", "B", "C", "D")
				tc.resolve("A")
				tc.simulatePrometheus(time.Minute, "B", "C", "D")
				for _, name := range []string{"A", "B", "C", "D"} {
					tc.wantNotified(name, "firing", 1)
				}
				tc.wantNotified("A", "resolved", 1)
				for _, name := range []string{"B", "C", "D"} {
					tc.wantNotified(name, "resolved", 0)
				}
				tc.wantSkew(n, skew)
			})
		})
	}
}

// A node whose clock is set during a partition keeps using its previous time.
func TestSetClockDuringPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newSkewedCluster(t, 0, 0, 0)
		leader, followers := tc.leader()
		tc.simulatePrometheus(time.Minute, "A", "B")
		tc.net.Split([]string{leader.ip}, []string{followers[0].ip, followers[1].ip})
		tc.simulatePrometheus(30*time.Second, "A", "B")
		tc.setSkew(leader, time.Hour)
		tc.simulatePrometheus(2*time.Minute, "A", "B")
		tc.net.Heal()
		tc.simulatePrometheus(2*time.Minute, "A", "B")
		tc.wantNotified("A", "firing", 1)
		tc.wantNotified("A", "resolved", 0)
		tc.wantNotified("B", "resolved", 0)
	})
}

func (tc *skewedCluster) setSkew(n *testNode, skew time.Duration) {
	for i, o := range tc.nodes {
		if o == n {
			tc.skews[i].Store(int64(skew))
		}
	}
}

// wantSkew checks that all nodes report the skew of one node.
func (tc *skewedCluster) wantSkew(skewedNode *testNode, skew time.Duration) {
	tc.t.Helper()
	for _, n := range tc.nodes {
		for _, p := range n.Cluster().Peers.ListPeers() {
			if p.ID != skewedNode.Cluster().ID() {
				continue
			}
			if p.ClockSkew == nil || !p.ClockCorrected || math.Abs(*p.ClockSkew-skew.Seconds()) > 1 {
				tc.t.Errorf("%s shows the clock of %s as %+v, want it off by %v", n.ip, skewedNode.ip, p, skew)
			}
		}
	}
}
