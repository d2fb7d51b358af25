//go:build system

package acceptance_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// splitState returns n's state, such as "leader", followed by a word for each node that n sees on
// the other side of a split: "older" or "newer", depending on that node's incarnation.
func splitState(n *testkit.Node) string {
	var s struct {
		Node    struct{ State string }
		Cluster struct {
			Split []struct{ Relation string } `json:"split_cluster_nodes"`
		}
	}
	_ = json.Unmarshal([]byte(n.Do(http.MethodGet, adminAPI+"/status", "", nil).Body), &s)
	out := s.Node.State
	for _, r := range s.Cluster.Split {
		out += " " + r.Relation
	}
	return out
}

// TestLostNodesReturnAfterRecovery recovers a cluster from one node of three, and then restarts the
// other two, which are a majority of the old members. They must stand down and pass on their
// alerts, so that each notification is sent once.
func TestLostNodesReturnAfterRecovery(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "recovering a cluster")
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(hook, routing{wait: "100ms"})})
	first, survivor, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	id := stateOf(t, first).Cluster.ID
	for _, n := range []*testkit.Node{survivor, third} {
		n.Kill()
	}
	if !testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return splitState(first) == "candidate" }) {
		t.Errorf("state of the only running node = %q, want candidate", splitState(first))
	}
	recoverArgs := []string{"raft", "recover", "--lead", "--storage.path", survivor.Dir, "--confirm", id}
	if out, err := runTocsin(t, recoverArgs...); err == nil || !strings.Contains(out, "node n1 at") || !strings.Contains(out, "stop it") {
		t.Errorf("recover while n1 is running: %v, want an error that names n1\n%s", err, out)
	}
	first.Kill()
	if out, err := runTocsin(t, recoverArgs...); err != nil || !strings.Contains(out, "only voter") || !strings.Contains(out, "no response from n1, n3") {
		t.Fatalf("recover: %v\n%s", err, out)
	}
	survivor.Restart(t)
	recoverArgs[4] = first.Dir
	if out, err := runTocsin(t, recoverArgs...); err == nil || !strings.Contains(out, "no longer a member") || !strings.Contains(out, "--rejoin") {
		t.Errorf("second recovery on another node: %v, want an error that suggests --rejoin\n%s", err, out)
	}
	for _, n := range []*testkit.Node{first, third} {
		n.Relaunch(t)
		n.AwaitListening(t)
	}
	for _, n := range []*testkit.Node{first, third} {
		if !testkit.Eventually(15*time.Second, 50*time.Millisecond, func() bool { return splitState(n) == "left-behind newer" }) {
			t.Errorf("state of %s = %q, want left-behind newer", n.Name, splitState(n))
		}
	}
	if !testkit.Eventually(5*time.Second, 50*time.Millisecond, func() bool { return splitState(survivor) == "leader older older" }) {
		t.Errorf("state of the recovered node = %q, want leader older older", splitState(survivor))
	}
	notified := func() (times int) {
		for _, a := range hook.Accepted() {
			if a.Message.GroupLabels["alertname"] == "late" {
				times++
			}
		}
		return times
	}
	if r := first.PostAlerts(testkit.A("alertname", "late").API(time.Now())); r.Code != 200 {
		t.Errorf("POST alerts to the node that was left behind: %v", r)
	}
	if !testkit.Eventually(5*time.Second, 50*time.Millisecond, func() bool { return notified() > 0 }) {
		t.Error("an alert posted only to a left-behind node was not notified")
	}
	for n, want := range map[*testkit.Node]string{first: "the cluster was recovered without this node: n2", survivor: "still in an older incarnation"} {
		out, err := runTocsin(t, "doctor", "--address", n.AdminAddress())
		if err == nil || !strings.Contains(out, want) || !strings.Contains(out, "tocsin raft recover --rejoin") {
			t.Errorf("doctor at %s: %v\n%s", n.Name, err, out)
		}
	}
	first.Terminate(t, 10*time.Second)
	if out, err := runTocsin(t, "raft", "recover", "--rejoin", "--storage.path", first.Dir, "--confirm", id); err != nil {
		t.Fatalf("rejoin: %v\n%s", err, out)
	}
	first.Restart(t, "--cluster.peer="+survivor.Peer)
	if !testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return splitState(first) == "follower older" }) {
		t.Errorf("state of the first node after rejoining = %q, want follower older", splitState(first))
	}
	if n := notified(); n != 1 {
		t.Errorf("notified %d times, want once", n)
	}
}
