//go:build system

package acceptance_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// These tests cover cases in which Alertmanager notifies twice, or not at all.

func TestSlowReceiverIsNotifiedOnce(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "notifying once when a receiver is slower than the peer timeout")
	hook := testkit.NewSink(t, "hook")
	hook.Respond(func(int, *testkit.Message) testkit.SinkResponse { return testkit.SinkResponse{Delay: 4 * time.Second} })
	s := testkit.NewScenario(t, testkit.StartCluster(t, 3, testkit.NodeOptions{
		Config: config(hook, routing{interval: "10s"}), Flags: []string{"--cluster.peer-timeout=1s"},
	}))
	a := testkit.A("alertname", "slow").From(1)
	s.Post(1, a)
	s.Want(hook, 2, 3, testkit.Notification{Firing: []testkit.Alert{a}, Group: group("alertname", "slow")})
	s.Run(15)
	if n := len(hook.Arrivals()); n != 1 {
		t.Errorf("the receiver was called %d times, want once", n)
	}
}

func TestReloadWhileSending(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "finishing a notification that was begun before a reload")
	hook := testkit.NewSink(t, "hook")
	hook.Respond(func(int, *testkit.Message) testkit.SinkResponse { return testkit.SinkResponse{Delay: 4 * time.Second} })
	s := singleNode(t, config(hook, routing{}))
	a := testkit.A("alertname", "a").From(1)
	s.Post(1, a)
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{a}, Group: group("alertname", "a")})
	s.At(2.9, "reload while the receiver has not answered yet", func() {
		began := time.Now()
		if !s.Cluster.Nodes[0].Reload(t) {
			t.Error("the reload failed")
		}
		if took := time.Since(began); took > 1500*time.Millisecond {
			t.Errorf("the reload took %v, want at most 1.5 s", took)
		}
	})
	s.Run(8)
	if n := len(hook.Arrivals()); n != 1 {
		t.Errorf("the receiver was called %d times, want once", n)
	}
}

func TestStopWhileSending(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "finishing a notification before exiting")
	hook := testkit.NewSink(t, "hook")
	hook.Respond(func(int, *testkit.Message) testkit.SinkResponse { return testkit.SinkResponse{Delay: time.Second} })
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(hook, routing{wait: "100ms"})})
	a := testkit.A("alertname", "a").API(time.Now())
	n.PostAlerts(a)
	if !testkit.Eventually(3*time.Second, 10*time.Millisecond, func() bool { return len(hook.Arrivals()) == 1 }) {
		t.Fatal("no notification")
	}
	n.Terminate(t, 10*time.Second)
	n.Restart(t)
	n.PostAlerts(a)
	time.Sleep(3 * time.Second)
	if all, ok := len(hook.Arrivals()), len(hook.Accepted()); all != 1 || ok != 1 {
		t.Errorf("the receiver was called %d times and accepted %d requests, want one of each", all, ok)
	}
}

// TestBehindLoadBalancer posts each alert to one node, and its resolution to a different node.
func TestBehindLoadBalancer(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "sharing alerts between nodes")
	hook := testkit.NewSink(t, "hook")
	s := testkit.NewScenario(t, testkit.StartCluster(t, 3, testkit.NodeOptions{Config: config(hook, routing{}), Flags: []string{shortPeerTimeout}}))
	a, b := testkit.A("alertname", "lb", "n", "a").From(1), testkit.A("alertname", "lb", "n", "b").From(1)
	g := group("alertname", "lb")
	s.PostTo(0, 1, a)
	s.PostTo(1, 1.1, b)
	s.Want(hook, 2, 3, testkit.Notification{Firing: []testkit.Alert{a, b}, Group: g})
	s.At(2.5, "check all nodes", func() {
		for _, n := range s.Cluster.Nodes {
			if list, err := n.Alerts(); err != nil || len(list) != 2 {
				t.Errorf("%s lists %d alerts (%v), want 2", n.Name, len(list), err)
			}
		}
	})
	s.PostTo(2, 3.3, a.To(3.3))
	s.Want(hook, 4, 5, testkit.Notification{Firing: []testkit.Alert{b}, Resolved: []testkit.Alert{a.To(3.3)}, Group: g})
	s.PostTo(0, 6.3, b.To(6.3))
	s.Want(hook, 7, 8, testkit.Notification{Resolved: []testkit.Alert{b.To(6.3)}, Group: g})
	s.Run(13)
}

// TestFiresAgainAfterSilence resolves an alert while it is silenced. When the alert fires again, it
// must be notified again.
func TestFiresAgainAfterSilence(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "notifying again of an alert that resolved while it was silenced")
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{}))
	n := s.Cluster.Nodes[0]
	a := testkit.A("alertname", "a")
	g := group("alertname", "a")
	var id string
	s.Post(1, a.From(1))
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{a.From(1)}, Group: g})
	s.At(3.3, "silence", func() { id = n.MustSilence(t, testkit.NewSilence("alertname", "a", time.Hour)) })
	s.Post(4.3, a.From(1).To(4.3))
	s.Want(hook, 5, 5+slack, testkit.Notification{Resolved: []testkit.Alert{a.From(1).To(4.3)}, Group: g})
	s.At(6.3, "end the silence", func() { n.DeleteSilence(id) })
	s.Post(7.3, a.From(7.3))
	s.Want(hook, 7.3, 8.3+slack, testkit.Notification{Firing: []testkit.Alert{a.From(7.3)}, Group: g})
	s.Run(10.5)
}

func TestSilenceSurvivesKill(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "keeping a silence through kill -9")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
	id := n.MustSilence(t, testkit.NewSilence("a", "b", time.Hour))
	n.Kill()
	n.Restart(t)
	if state, err := silenceState(n, id); state != "active" {
		t.Errorf("the acknowledged silence after kill -9 is %q (%v), want it active", state, err)
	}
}

// TestKillAllAndRestart kills all nodes at once. No notification may be repeated, and an alert that
// resolved meanwhile must be notified when Prometheus reposts it.
func TestKillAllAndRestart(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "keeping the notification log through kill -9")
	hook := testkit.NewSink(t, "hook")
	s, keepsFiring, expiring := killAll(t, hook)
	s.Post(14, keepsFiring, expiring)
	s.Want(hook, 14, 17, testkit.Notification{Resolved: []testkit.Alert{expiring}, Group: expiring.Labels})
	s.Run(22)
	s.Cluster.AwaitAgreement(t, 5*time.Second)
}

// TestResolvedWhileDown is like TestKillAllAndRestart, but nothing is reposted: the nodes must have
// persisted the alerts.
func TestResolvedWhileDown(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "keeping alerts")
	hook := testkit.NewSink(t, "hook")
	s, _, expiring := killAll(t, hook)
	s.Want(hook, 8, 20, testkit.Notification{Resolved: []testkit.Alert{expiring}, Group: expiring.Labels})
	s.Run(25)
}

// TestKillAllWithThirtyGroups kills all nodes after 30 groups were notified. Ten of the groups
// resolve: five by a POST just before the kill, and five by expiring while the nodes are down.
func TestKillAllWithThirtyGroups(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "keeping alerts")
	hook := testkit.NewSink(t, "hook")
	s := testkit.NewScenario(t, testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(hook, routing{interval: "2s"}), Flags: []string{shortPeerTimeout}}))
	var all, resolvedByPost []testkit.Alert
	for i := range 30 {
		a := testkit.A("alertname", fmt.Sprintf("g%02d", i)).From(1)
		switch {
		case i < 5:
			resolvedByPost = append(resolvedByPost, a.To(4.8))
			a = a.To(3600)
		case i < 10:
			a = a.To(7)
		default:
			a = a.To(3600)
		}
		all = append(all, a)
		s.Want(hook, 2, 3+slack, testkit.Notification{Firing: []testkit.Alert{a}, Group: a.Labels})
	}
	s.Post(1, all...)
	// The groups flush at 4 s and at 6 s.
	s.Post(4.8, resolvedByPost...)
	s.At(5.4, "kill all", func() {
		for _, n := range s.Cluster.Nodes {
			n.Kill()
		}
	})
	s.At(8, "restart all nodes", func() { relaunch(t, s.Cluster.Nodes) })
	for i, a := range all[:10] {
		if i < 5 {
			a = resolvedByPost[i]
		}
		s.Want(hook, 5, 22, testkit.Notification{Resolved: []testkit.Alert{a}, Group: a.Labels})
	}
	s.Run(26)
}

func relaunch(t *testing.T, nodes []*testkit.Node) {
	t.Helper()
	for _, n := range nodes {
		n.Relaunch(t)
	}
	for _, n := range nodes {
		n.AwaitServing(t)
	}
}

// killAll returns a scenario in which two alerts are notified during the first 3 s. All nodes are
// killed at 5 s and restarted at 8 s. One alert keeps firing, and the other expires at 7 s.
func killAll(t *testing.T, hook *testkit.Sink) (s *testkit.Scenario, keepsFiring, expiring testkit.Alert) {
	t.Helper()
	s = testkit.NewScenario(t, testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(hook, routing{}), Flags: []string{shortPeerTimeout}}))
	keepsFiring, expiring = testkit.A("alertname", "stays").From(1).To(3600), testkit.A("alertname", "ends").From(1).To(7)
	s.Post(1, keepsFiring, expiring)
	for _, a := range []testkit.Alert{keepsFiring, expiring} {
		s.Want(hook, 2, 3, testkit.Notification{Firing: []testkit.Alert{a}, Group: a.Labels})
	}
	s.At(5, "kill all", func() {
		for _, n := range s.Cluster.Nodes {
			n.Kill()
		}
	})
	s.At(8, "restart all nodes", func() { relaunch(t, s.Cluster.Nodes) })
	return s, keepsFiring, expiring
}

// TestFailover kills the leader while notifications are due. The other nodes must send all of them,
// including those for which the dead node ranked first.
func TestFailover(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "taking over within seconds")
	hook := testkit.NewSink(t, "hook")
	s := testkit.NewScenario(t, testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(hook, routing{})}))
	var alerts []testkit.Alert
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
		a := testkit.A("alertname", name).From(1)
		alerts = append(alerts, a)
		s.Want(hook, 2, 10, testkit.Notification{Firing: []testkit.Alert{a}, Group: a.Labels})
	}
	s.Post(1, alerts...)
	var elected time.Time
	s.At(1.5, "kill the leader, which is the first node", func() {
		s.Cluster.Nodes[0].Kill()
		elected = awaitLeader(t, s.Cluster.Nodes[1:])
	})
	s.Run(14)
	for _, a := range hook.Accepted() {
		if took := a.At.Sub(elected); took > 1500*time.Millisecond+testkit.Seconds(slack) {
			t.Errorf("notified %v after the election, want 1.5 s at most: %s", took, a.Message)
		}
	}
}

// TestKilledWhileSending kills a node in the middle of sending a notification.
func TestKilledWhileSending(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "taking over a notification that was begun")
	hook := testkit.NewSink(t, "hook")
	begun := make(chan *testkit.Message, 1)
	hook.Respond(func(try int, m *testkit.Message) testkit.SinkResponse {
		if try == 1 {
			begun <- m
			return testkit.SinkResponse{Delay: time.Minute}
		}
		return testkit.SinkResponse{}
	})
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(hook, routing{})})
	c.Post(t, testkit.A("alertname", "a").API(time.Now()))
	var killed time.Time
	limit := 12 * time.Second
	select {
	case m := <-begun:
		sender := c.Sender(m)
		if sender == nil {
			t.Fatalf("no node has the external URL %q", m.ExternalURL)
		}
		wasLeader := isLeader(sender)
		sender.Kill()
		killed = time.Now()
		if wasLeader {
			limit += awaitLeader(t, c.Running()).Sub(killed)
		}
	case <-time.After(5 * time.Second):
		t.Fatal("no notification")
	}
	if !hook.Await(1, 18*time.Second) {
		t.Fatal("no node took over")
	}
	time.Sleep(5 * time.Second)
	all := hook.Arrivals()
	if len(all) != 2 {
		t.Fatalf("the receiver was called %d times, want twice", len(all))
	}
	if took := all[1].At.Sub(killed); took > limit {
		t.Errorf("the takeover took %v, want %v at most", took, limit)
	}
	if a, b := all[0].Header.Get("Idempotency-Key"), all[1].Header.Get("Idempotency-Key"); a != b || a == "" {
		t.Errorf("the takeover has the Idempotency-Key %q, the first try had %q, want the same", b, a)
	}
}

// awaitLeader waits until one of nodes becomes leader, and returns the time. An election takes a
// little over two seconds, or twice that after a split vote.
func awaitLeader(t *testing.T, nodes []*testkit.Node) time.Time {
	t.Helper()
	if !testkit.Eventually(7*time.Second, 10*time.Millisecond, func() bool { return slices.ContainsFunc(nodes, isLeader) }) {
		t.Error("no leader 7 s after the leader's death")
	}
	return time.Now()
}

// isLeader reports whether n is the leader, according to its log.
func isLeader(n *testkit.Node) bool {
	last := false
	for _, line := range n.Log.Lines() {
		switch {
		case strings.Contains(line, "Became leader"):
			last = true
		case strings.Contains(line, "Stopped being leader"):
			last = false
		}
	}
	return last
}
