//go:build system

package acceptance_test

import (
	"fmt"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// shortPeerTimeout shortens the peer timeout, so that a test runs long enough to see Alertmanager's
// duplicates. They arrive one and two peer timeouts after the first notification.
const shortPeerTimeout = "--cluster.peer-timeout=2s"

func TestClusterDeduplication(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := testkit.NewScenario(t, testkit.StartCluster(t, 3, testkit.NodeOptions{Config: config(hook, routing{interval: "5s"}), Flags: []string{shortPeerTimeout}}))
	a := testkit.A("alertname", "once").From(1)
	g := group("alertname", "once")
	s.Post(1, a)
	s.Want(hook, 2, 3, testkit.Notification{Firing: []testkit.Alert{a}, Group: g, Reason: reason(t, "first notification")})
	s.Post(6.3, a.To(6.3))
	s.Want(hook, 7, 8, testkit.Notification{Resolved: []testkit.Alert{a.To(6.3)}, Group: g, Reason: reason(t, "all alerts resolved")})
	s.Run(12.5)
}

func TestClusterWithShortIntervals(t *testing.T) {
	t.Parallel()
	// An Alertmanager peer that waits for its turn uses stale alerts, so it can send the firing
	// notification after the resolved one.
	testkit.SkipOracle(t, 0, "notifying once when the group interval is shorter than the peer timeout")
	hook := testkit.NewSink(t, "hook")
	s := testkit.NewScenario(t, testkit.StartCluster(t, 3, testkit.NodeOptions{Config: config(hook, routing{}), Flags: []string{shortPeerTimeout}}))
	a, b := testkit.A("alertname", "once", "n", "a").From(1), testkit.A("alertname", "once", "n", "b").From(3)
	g := group("alertname", "once")
	s.Post(1, a)
	s.Want(hook, 2, 3, testkit.Notification{Firing: []testkit.Alert{a}, Group: g, Reason: "first notification"})
	s.Post(3.3, b)
	s.Want(hook, 4, 5, testkit.Notification{Firing: []testkit.Alert{a, b}, Group: g, Reason: "new alerts added"})
	s.Post(5.3, a.To(5.3))
	s.Want(hook, 6, 7, testkit.Notification{Firing: []testkit.Alert{b}, Resolved: []testkit.Alert{a.To(5.3)}, Group: g, Reason: "some alerts resolved"})
	s.Post(8.3, b.To(8.3))
	s.Want(hook, 9, 10, testkit.Notification{Resolved: []testkit.Alert{b.To(8.3)}, Group: g, Reason: "all alerts resolved"})
	s.Run(15)
}

func TestClusterVSInstance(t *testing.T) {
	t.Parallel()
	single, triple := testkit.NewSink(t, "single"), testkit.NewSink(t, "triple")
	cfg := routing{repeat: "1h", groupBy: "[push]"}
	node := testkit.StartCluster(t, 1, testkit.NodeOptions{Config: config(single, cfg)})
	cluster := testkit.StartCluster(t, 3, testkit.NodeOptions{Config: config(triple, cfg), Flags: []string{shortPeerTimeout}})
	s := testkit.NewScenario(t, cluster)
	for push := 1; push <= 5; push++ {
		at := float64(push) * 1.2
		var alerts []testkit.Alert
		for i := range 2 * push {
			alerts = append(alerts, testkit.A("push", fmt.Sprint(push), "instance", fmt.Sprintf("h%02d", i), "alertname", "x").Annotate("n", fmt.Sprint(i*i)).From(at))
		}
		s.Post(at, alerts...)
		s.At(at, "post to the single node", func() {
			for _, a := range alerts {
				node.Post(t, a.API(s.T0()))
			}
		})
		notified := testkit.Notification{Firing: alerts, Group: group("push", fmt.Sprint(push)), Reason: reason(t, "first notification")}
		s.Want(single, at+1, at+2, notified)
		s.Want(triple, at+1, at+2, notified)
	}
	s.Run(12)
}

func TestClusterGrowsAndAgrees(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartCluster(t, 3, testkit.NodeOptions{Config: config(hook, routing{})})
	names := map[string]bool{}
	for _, n := range c.Nodes {
		st, err := n.Status()
		if err != nil {
			t.Fatal(err)
		}
		names[st.Cluster.Name] = true
		for _, p := range st.Cluster.Peers {
			if p.Name == "" || p.Address == "" {
				t.Errorf("%s lists a peer without name or address: %+v", n.Name, p)
			}
		}
		ready := testkit.Eventually(2*time.Second, 20*time.Millisecond, func() bool {
			st, err = n.Status()
			return err == nil && st.Cluster.Status == "ready"
		})
		if !ready {
			t.Errorf("the cluster status of %s is %q after 2 s, want ready", n.Name, st.Cluster.Status)
		}
	}
	if len(names) != 3 {
		t.Errorf("the nodes' names are %v, want three", names)
	}
	// A silence created on one node appears on all nodes, and expires on all of them.
	id := c.Nodes[0].MustSilence(t, testkit.NewSilence("alertname", "x", time.Hour))
	awaitState := func(want string) {
		t.Helper()
		for _, n := range c.Nodes {
			ok := testkit.Eventually(2*time.Second, 20*time.Millisecond, func() bool {
				state, _ := silenceState(n, id)
				return state == want
			})
			if !ok {
				t.Errorf("%s does not show the silence as %s after 2 s", n.Name, want)
			}
		}
	}
	awaitState("active")
	if r := c.Nodes[2].DeleteSilence(id); r.Code != 200 {
		t.Errorf("DELETE on another node: %v", r)
	}
	awaitState("expired")
}
