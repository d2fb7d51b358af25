//go:build system

package acceptance_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// leadArgs returns the command that recovers a cluster from n.
func leadArgs(n *testkit.Node, cluster string) []string {
	return []string{"raft", "recover", "--lead", "--storage.path", n.Dir, "--confirm", cluster}
}

// lifecycleState holds the fields of GET /status that describe a node's relation to its cluster.
type lifecycleState struct {
	Node struct {
		State, Waiting, Blocked string
		Ready                   bool
		Applied                 uint64 `json:"applied_index"`
	}
	Cluster struct{ ID string }
}

// awaitState waits until n's status satisfies holds.
func awaitState(t *testing.T, n *testkit.Node, want string, holds func(lifecycleState) bool) {
	t.Helper()
	var got testkit.Response
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool {
		var s lifecycleState
		got = n.Get(adminAPI + "/status")
		return json.Unmarshal([]byte(got.Body), &s) == nil && holds(s)
	}) {
		t.Fatalf("%s is not %s: %v", n.Name, want, got)
	}
}

// TestLostNodesReturnAfterRecovery recovers a cluster from one node of three, and then restarts the
// other two, which are a majority of the old members. They must move into the new cluster with
// their silences, so that each notification is sent once.
func TestLostNodesReturnAfterRecovery(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "recovering a cluster")
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(hook, routing{wait: "100ms"})})
	first, survivor, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	oldID := stateOf(t, first).Cluster.ID
	survivor.Terminate(t, 10*time.Second)
	missed := first.MustSilence(t, testkit.NewSilence("alertname", "muted", time.Hour))
	third.Kill()
	awaitState(t, first, "a candidate", func(s lifecycleState) bool { return s.Node.State == "candidate" })
	if out, err := runTocsin(t, leadArgs(survivor, oldID)...); err == nil || !strings.Contains(out, "node n1 at") || !strings.Contains(out, "stop it") {
		t.Errorf("recover while n1 is running: %v, want an error that names n1\n%s", err, out)
	}
	first.Kill()
	if out, err := runTocsin(t, leadArgs(survivor, oldID)...); err != nil || !strings.Contains(out, "only member") || !strings.Contains(out, "no response from n1, n3") {
		t.Fatalf("recover: %v\n%s", err, out)
	}
	survivor.Restart(t)
	recovered := stateOf(t, survivor).Cluster
	if recovered.ID == oldID || recovered.Origin.ID != oldID {
		t.Errorf("the recovered cluster is %+v, want a new ID and the origin %s", recovered, oldID)
	}
	if state, _ := silenceState(survivor, missed); state == "active" {
		t.Fatal("the survivor has a silence that was created while it was stopped")
	}
	if out, err := runTocsin(t, leadArgs(first, oldID)...); err == nil || !strings.Contains(out, "has already continued as cluster "+recovered.ID) {
		t.Errorf("second recovery on another node: %v, want an error that names the new cluster\n%s", err, out)
	}

	first.Relaunch(t)
	third.Relaunch(t)
	first.AwaitListening(t)
	third.AwaitListening(t)
	checkMoved(t, c, hook, recovered.ID)
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { state, _ := silenceState(survivor, missed); return state == "active" }) {
		t.Error("the returning nodes did not bring the silence that the survivor had missed")
	}
}

// TestLostNodesNeedToken recovers a cluster that requires tokens. The other nodes must
// say how to let them in, and must then join with a token from before the recovery.
func TestLostNodesNeedToken(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "recovering a cluster")
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(hook, routing{wait: "100ms"})})
	survivor, lost := c.Nodes[0], c.Nodes[1:]
	oldID, dir := stateOf(t, survivor).Cluster.ID, t.TempDir()
	tokens := []string{filepath.Join(dir, "n2"), filepath.Join(dir, "n3")}
	mustRunTocsin(t, "raft", "token", "require", "on", "--address", survivor.AdminAddress())
	for _, token := range tokens {
		mustRunTocsin(t, "raft", "token", "create", "--out", token, "--address", survivor.AdminAddress())
	}
	index := stateOf(t, survivor).Node.Applied
	for _, n := range lost {
		awaitState(t, n, "the tokens", func(s lifecycleState) bool { return s.Node.Applied >= index })
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	mustRunTocsin(t, leadArgs(survivor, oldID)...)
	survivor.Restart(t)
	for _, n := range lost {
		n.Relaunch(t)
		n.AwaitListening(t)
	}
	for _, n := range lost {
		awaitState(t, n, "a blocked member", func(s lifecycleState) bool {
			return s.Node.Blocked != "" && s.Node.Waiting == "" && s.Cluster.ID == oldID
		})
		for _, command := range []string{"status", "doctor"} {
			out, _ := runTocsin(t, command, "--address", n.AdminAddress()) // doctor exits with an error here
			if missing := firstMissing(out, []string{"recovered", "tocsin raft token create", "tocsin raft join " + survivor.Peer}); missing != "" {
				t.Errorf("%s on %s lacks %q:\n%s", command, n.Name, missing, out)
			}
		}
	}
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { v, _ := lost[0].Metric("tocsin_cluster_foreign_peers"); return v == 1 }) {
		t.Errorf("%s does not count the recovered node in tocsin_cluster_foreign_peers", lost[0].Name)
	}
	for i, n := range lost {
		mustRunTocsin(t, "raft", "join", survivor.Peer, "--join-token-file", tokens[i], "--address", n.AdminAddress())
	}
	checkMoved(t, c, hook, stateOf(t, survivor).Cluster.ID)
}

// checkMoved checks that all nodes become voters of the given cluster, and then notify as one.
func checkMoved(t *testing.T, c *testkit.Cluster, hook *testkit.Sink, cluster string) {
	t.Helper()
	for _, n := range c.Nodes {
		awaitState(t, n, "a ready member of cluster "+cluster, func(s lifecycleState) bool { return s.Cluster.ID == cluster && s.Node.Ready })
	}
	c.AwaitVoters(t, len(c.Nodes), waitTimeout)
	t0 := time.Now().Round(time.Millisecond)
	var want []testkit.Notification
	for _, name := range []string{"moved", "last"} { // any duplicate of the first is due before the last
		a := testkit.A("alertname", name).From(0)
		c.Post(t, a.API(t0))
		want = append(want, testkit.Notification{Firing: []testkit.Alert{a}, Group: a.Labels})
		hook.Expect(t, t0, waitTimeout, want...)
	}
}
