//go:build system

package acceptance_test

import (
	"flag"
	"math/rand/v2"
	"net/http"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

var linearFor = flag.Duration("linear.for", 20*time.Second, "how long TestLinearizable breaks nodes")

// TestLinearizable checks linearizability while nodes are killed and frozen (I14).
func TestLinearizable(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "linearizable writes")
	text := config(testkit.NewSink(t, "hook"), routing{})
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: text})
	testkit.CheckLinearizable(t, c, text, *linearFor, func() { breakNodes(t, c) })
}

// breakNodes kills or suspends one or two nodes, usually including the leader, and then brings them
// back.
func breakNodes(t *testing.T, c *testkit.Cluster) {
	victims := []*testkit.Node{c.Nodes[rand.N(3)]}
	for _, n := range c.Nodes {
		var s testkit.State
		err := n.DoJSON(t.Context(), http.MethodGet, testkit.StatusPath, nil, &s)
		if err == nil && s.Cluster.Leader != nil && s.Cluster.Leader.ID == s.Node.ID && n != victims[0] {
			victims = [][]*testkit.Node{victims, {n}, {n}, {n, victims[0]}}[rand.N(4)]
			break
		}
	}
	kill := rand.N(2) == 0
	for _, n := range victims {
		if kill {
			n.Kill()
		} else {
			n.Signal(t, syscall.SIGSTOP)
		}
	}
	time.Sleep(500*time.Millisecond + rand.N(5*time.Second))
	for _, n := range victims {
		if kill {
			n.Relaunch(t)
			n.AwaitListening(t)
		} else {
			n.Signal(t, syscall.SIGCONT)
		}
	}
}
