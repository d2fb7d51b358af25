//go:build system

package e2e_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestPartition isolates one node of three. Both sides must notify, the isolated node must report
// that it is degraded, and duplicates must share a delivery ID. After the partition heals, each
// notification is sent once.
func TestPartition(t *testing.T) {
	t.Parallel()
	s := newLANFixture(t, "c", "198.51.101")
	l, c := s.lan, s.cluster

	s.post("before", c.Nodes...)
	s.awaitNotified("before", 3*time.Second, 1, 1)
	c.AwaitSettled(t, 5*time.Second)
	l.Partition("n3", "n1")
	l.Partition("n3", "n2")
	s.post("during", c.Nodes...)
	s.post("lonely", c.Nodes[2])
	s.awaitNotified("during", 5*time.Second, 1, 2)
	s.awaitNotified("lonely", 15*time.Second, 1, 1)
	id := c.Nodes[0].MustSilence(t, testkit.NewSilence("alertname", "other", time.Hour))
	s.checkIsolated(c.Nodes[2])
	time.Sleep(5 * time.Second)

	l.Heal()
	s.awaitReconnected(c.Nodes[2])
	// Prometheus reposts firing alerts to every node.
	s.post("lonely", c.Nodes...)
	s.awaitCaughtUp(id)
	time.Sleep(5 * time.Second) // two group intervals
	s.awaitNotified("before", 0, 1, 1)
	s.awaitNotified("during", 0, 1, 2)
	s.awaitNotified("lonely", 0, 1, 1)
	for _, name := range []string{"before", "during", "lonely"} {
		s.resolve(name)
		s.awaitNotified(name, 8*time.Second, 2, 3)
	}
	time.Sleep(5 * time.Second)
	s.checkSameIDs("during")
	s.checkSameIDs("lonely")
	c.AwaitAgreement(t, 5*time.Second)
}

// TestPartitionAgainAfterRestart isolates a node, heals the partition, restarts the node and
// isolates it again. The other nodes must learn of the notifications that it sent during the second
// partition too, and duplicates must still share a delivery ID.
func TestPartitionAgainAfterRestart(t *testing.T) {
	t.Parallel()
	s := newLANFixture(t, "d", "198.51.103")
	isolated := s.cluster.Nodes[2]
	for round := 1; round <= 2; round++ {
		both, alone := fmt.Sprint("both", round), fmt.Sprint("alone", round)
		s.lan.Partition("n3", "n1")
		s.lan.Partition("n3", "n2")
		time.Sleep(10 * time.Second) // until the node is degraded and gossip considers its peers dead
		s.post(both, s.cluster.Nodes...)
		s.post(alone, isolated)
		s.awaitNotified(both, 10*time.Second, 2, 2) // once by each side
		s.awaitNotified(alone, 10*time.Second, 1, 1)
		s.lan.Heal()
		s.awaitReconnected(isolated)
		s.post(alone, s.cluster.Nodes...)
		time.Sleep(5 * time.Second) // two group intervals
		s.awaitNotified(alone, 0, 1, 1)
		s.awaitNotified(both, 0, 2, 2)
		s.checkSameIDs(both)
		if round == 1 {
			isolated.Terminate(t, 15*time.Second)
			isolated.Restart(t)
			s.cluster.AwaitMembers(t, 3, 15*time.Second)
			s.post("both1", isolated) // Prometheus reposts firing alerts
			s.post("alone1", isolated)
			time.Sleep(3 * time.Second)
		}
	}
	for name, times := range map[string]int{"alone1": 1, "alone2": 1, "both1": 2, "both2": 2} {
		s.awaitNotified(name, 0, times, times)
	}
	s.cluster.AwaitAgreement(t, 5*time.Second)
}

// checkIsolated checks that n is degraded and that the majority is not.
func (s *fixture) checkIsolated(n *testkit.Node) {
	s.t.Helper()
	if v, ok := n.Metric("tocsin_degraded"); !ok || v != 1 {
		s.t.Errorf("tocsin_degraded of %s is %v (%v) while it is cut off, want 1", n.Name, v, ok)
	}
	if committed, r := n.PutReplicatedSilence(testkit.NewSilence("a", "b", 2*time.Hour)); committed || r.Code != http.StatusOK {
		s.t.Errorf("POST silence to the cut-off node: %v (committed: %v), want an offline silence", r, committed)
	}
	for _, other := range s.cluster.Nodes[:2] {
		if v, ok := other.Metric("tocsin_degraded"); !ok || v != 0 {
			s.t.Errorf("tocsin_degraded of %s is %v (%v), want 0: it has a majority", other.Name, v, ok)
		}
	}
}

// awaitReconnected waits until n is no longer degraded and its overlays are merged.
func (s *fixture) awaitReconnected(n *testkit.Node) {
	s.t.Helper()
	ok := testkit.Eventually(20*time.Second, 100*time.Millisecond, func() bool {
		degraded, ok := n.Metric("tocsin_degraded")
		unmerged, known := n.Metric("tocsin_overlays_pending")
		return ok && known && degraded == 0 && unmerged == 0
	})
	if !ok {
		s.t.Errorf("%s is still degraded 20 s after the partition healed, or has unmerged overlays", n.Name)
	}
	s.cluster.AwaitSettled(s.t, 10*time.Second)
}

// awaitCaughtUp waits until every node is healthy and has the silence and all three alerts.
func (s *fixture) awaitCaughtUp(silence string) {
	s.t.Helper()
	for _, n := range s.cluster.Nodes {
		ok := testkit.Eventually(30*time.Second, 200*time.Millisecond, func() bool {
			v, _ := n.Metric("tocsin_degraded")
			_, err := n.Silence(silence)
			list, aerr := n.Alerts()
			return v == 0 && err == nil && aerr == nil && len(list) == 3
		})
		if !ok {
			s.t.Errorf("%s has not caught up 30 s after the partition healed", n.Name)
		}
	}
}
