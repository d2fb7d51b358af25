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
	w, err := newTestbed(t.Context(), System{Name: Tocsin, Argv: testkit.UnderTest(t).Argv}, "linear", t.TempDir(), t.ArtifactDir())
	defer w.close()
	if err == nil {
		err = w.launch(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	c := &testkit.Cluster{}
	for _, n := range w.Nodes {
		c.Nodes = append(c.Nodes, &testkit.Node{Process: n.process, Client: n.admin})
	}
	cutOff := Link{Cut: true}
	partitions := []func(leader, follower *Node){
		func(leader, _ *Node) { w.Isolate(leader, cutOff) },
		func(_, follower *Node) { w.Isolate(follower, cutOff) },
		func(leader, _ *Node) { // its entries arrive, but the responses are lost
			for _, n := range w.Others(leader) {
				w.Net.Set(n.Octet, leader.Octet, cutOff)
			}
		},
		func(leader, follower *Node) { w.Net.SetBoth(leader.Octet, follower.Octet, cutOff) },
		func(_, _ *Node) { w.Mesh(cutOff) },
	}
	next := 0
	testkit.CheckLinearizable(t, c, w.configText(), *linearFor, func() {
		leader, err := w.Leader(t.Context())
		if err != nil { // an election is in progress
			leader = w.Nodes[rand.N(nodes)]
		}
		partitions[next%len(partitions)](leader, w.Others(leader)[rand.N(nodes-1)])
		next++
		time.Sleep(2*time.Second + rand.N(2*time.Second))
		w.Net.Heal()
		if err := w.awaitFormed(t.Context(), 30*time.Second); err != nil {
			t.Fatal(err)
		}
	})
}
