//go:build system

package acceptance_test

import (
	"net/http"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// These tests run for more than 30 seconds. Their file must sort last, because go test starts the
// last parallel tests first.

func TestClusterDeduplicationWithDefaults(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := testkit.NewScenario(t, testkit.StartCluster(t, 3, testkit.NodeOptions{Config: config(hook, routing{interval: "5s"})}))
	a := testkit.A("alertname", "once").From(1)
	s.Post(1, a)
	s.Want(hook, 2, 3, testkit.Notification{Firing: []testkit.Alert{a}, Group: group("alertname", "once")})
	s.Run(36) // Alertmanager's last peer would send 30 s after the first
}

// TestWithoutQuorum kills two nodes of three. The survivor must keep notifying and reject
// replicated writes immediately. Nothing may be sent twice when the other nodes return.
func TestWithoutQuorum(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "quorum")
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(hook, routing{}), Flags: []string{shortPeerTimeout}})
	s := testkit.NewScenario(t, c)
	before, after := testkit.A("alertname", "before").From(1), testkit.A("alertname", "after").From(4)
	s.Post(1, before)
	s.Want(hook, 2, 3, testkit.Notification{Firing: []testkit.Alert{before}, Group: before.Labels})
	s.At(3.5, "kill two nodes", func() { c.Nodes[0].Kill(); c.Nodes[1].Kill() })
	s.Post(4, after)
	// Allow 3 s for the claim to time out, 2 s before the node sends without a quorum, and 2 s for
	// each peer that ranks ahead of it and is still considered alive.
	s.Want(hook, 5, 16, testkit.Notification{Firing: []testkit.Alert{after}, Group: after.Labels})
	s.At(9, "try to write", func() { checkDegraded(t, c.Nodes[2]) })
	s.At(18, "restart the two nodes", func() {
		c.Nodes[0].Relaunch(t)
		c.Nodes[1].Relaunch(t)
		c.Nodes[0].AwaitServing(t)
		c.Nodes[1].AwaitServing(t)
	})
	s.At(25, "write again", func() {
		for _, n := range c.Nodes {
			n.MustSilence(t, testkit.NewSilence("a", "b", time.Hour))
			if v, ok := n.Metric("tocsin_degraded"); !ok || v != 0 {
				t.Errorf("tocsin_degraded of %s is %v (%v) afterwards, want 0", n.Name, v, ok)
			}
		}
	})
	s.Post(27.3, before.To(27.3), after.To(27.3))
	for _, a := range []testkit.Alert{before.To(27.3), after.To(27.3)} {
		s.Want(hook, 27.3, 30, testkit.Notification{Resolved: []testkit.Alert{a}, Group: a.Labels})
	}
	s.Run(34)
	c.AwaitAgreement(t, 5*time.Second)
}

// checkDegraded checks that a node without a quorum rejects writes immediately, but still accepts
// silences and serves reads.
func checkDegraded(t *testing.T, n *testkit.Node) {
	t.Helper()
	began := time.Now()
	r := n.Admin.Do(http.MethodPost, adminAPI+"/tokens", `{"name":"ci","role":"viewer"}`, jsonBody)
	if r.Code != http.StatusServiceUnavailable || r.Header.Get("Retry-After") == "" {
		t.Errorf("a new token without a quorum: %v with Retry-After %q, want 503 with that header", r, r.Header.Get("Retry-After"))
	}
	if committed, r := n.PutReplicatedSilence(testkit.NewSilence("a", "b", time.Hour)); committed || r.Code != http.StatusOK {
		t.Errorf("POST silence without a quorum: %v (committed: %v), want an offline silence", r, committed)
	}
	if took := time.Since(began); took > 2*time.Second {
		t.Errorf("the two writes took %v, want at most 2 s", took)
	}
	if v, ok := n.Metric("tocsin_degraded"); !ok || v != 1 {
		t.Errorf("tocsin_degraded is %v (%v), want 1", v, ok)
	}
	if _, err := n.Silences(); err != nil {
		t.Errorf("reading silences without a quorum: %v", err)
	}
	if list, err := n.Alerts(); err != nil || len(list) != 2 {
		t.Errorf("alerts without a quorum: %d (%v), want 2", len(list), err)
	}
}
