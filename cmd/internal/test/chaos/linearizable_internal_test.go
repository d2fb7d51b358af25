//go:build system

package chaos

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

var linearFor = flag.Duration("linear.for", 35*time.Second, "how long TestLinearizableUnderPartitions cuts links")

// TestLinearizableUnderPartitions checks linearizability while links between the nodes are cut (I14).
// The clients reach all nodes at all times, including a deposed leader and a follower that is behind.
func TestLinearizableUnderPartitions(t *testing.T) {
	t.Parallel()
	testkit.NeedRoot(t)
	testkit.NeedTool(t, "ip")
	testkit.SkipOracle(t, 0, "Alertmanager's nodes do not agree")
	tb, err := newTestbed(t.Context(), System{Name: Tocsin, Argv: testkit.UnderTest(t).Argv}, "linear", t.TempDir(), t.ArtifactDir())
	defer tb.close()
	if err == nil {
		err = tb.launch(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	c := &testkit.Cluster{}
	for _, n := range tb.Nodes {
		c.Nodes = append(c.Nodes, &testkit.Node{Process: n.process, Client: n.admin, Admin: n.admin})
	}
	cutOff := Link{Cut: true}
	partitions := []func(leader, follower *Node){
		func(leader, _ *Node) { tb.Isolate(leader, cutOff) },
		func(_, follower *Node) { tb.Isolate(follower, cutOff) },
		func(leader, _ *Node) { // the leader's entries arrive, but the responses are lost
			for _, n := range tb.OtherNodes(leader) {
				tb.Net.Set(n.Host.Octet, leader.Host.Octet, cutOff)
			}
		},
		func(leader, follower *Node) { tb.Net.SetBoth(leader.Host.Octet, follower.Host.Octet, cutOff) },
		func(_, _ *Node) { tb.SetNodeLinks(cutOff) },
	}
	next := 0
	testkit.CheckLinearizable(t, c, tb.configText(), *linearFor, func() {
		leader, err := tb.Leader(t.Context())
		if err != nil { // an election is in progress
			leader = tb.Nodes[rand.N(nodeCount)]
		}
		partitions[next%len(partitions)](leader, tb.OtherNodes(leader)[rand.N(nodeCount-1)])
		next++
		time.Sleep(2*time.Second + rand.N(2*time.Second))
		tb.Net.Heal()
		if err := tb.awaitFormed(t.Context(), 30*time.Second); err != nil {
			t.Fatal(err)
		}
	})
}
