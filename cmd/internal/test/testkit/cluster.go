package testkit

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Cluster is one or more nodes with the same configuration.
type Cluster struct{ Nodes []*Node }

// StartCluster starts n nodes one by one. Each new node joins through the first one. After each
// start, it waits until all nodes list each other, with a timeout of 2 s per node.
func StartCluster(t testing.TB, n int, o NodeOptions) *Cluster {
	t.Helper()
	c := &Cluster{}
	for i := range n {
		nodeOpts := o
		nodeOpts.Name = fmt.Sprintf("n%d", i+1)
		nodeOpts.Flags = slices.Clone(o.Flags)
		if i > 0 {
			nodeOpts.Flags = append(nodeOpts.Flags, "--cluster.peer="+c.Nodes[0].Peer)
		}
		c.Nodes = append(c.Nodes, StartNode(t, nodeOpts))
		c.AwaitMembers(t, i+1, time.Duration(i+1)*2*time.Second)
	}
	return c
}

// StartFixed is like StartCluster, but gives each node a fixed loopback address, so that the test
// can restart it. Each node uses its name as the host of its external URL. If o.Dir is set, each
// node gets a subdirectory of it.
func StartFixed(t testing.TB, n int, o NodeOptions) *Cluster {
	t.Helper()
	hosts := make([]string, n)
	for i := range hosts {
		hosts[i] = Loopback()
	}
	c := &Cluster{}
	for i := range n {
		nodeOpts := o
		nodeOpts.Name = fmt.Sprintf("n%d", i+1)
		if o.Dir != "" {
			nodeOpts.Dir = filepath.Join(o.Dir, nodeOpts.Name)
			if err := os.Mkdir(nodeOpts.Dir, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		nodeOpts.Flags = append(slices.Clone(o.Flags),
			"--web.listen-address="+hosts[i]+":9093", "--cluster.listen-address="+hosts[i]+":9094",
			"--web.external-url=http://"+nodeOpts.Name+".test/", "--cluster.peer-name="+nodeOpts.Name)
		for j := range n {
			// The first node gets no peers, so that it bootstraps the cluster.
			if j != i && i != 0 {
				nodeOpts.Flags = append(nodeOpts.Flags, "--cluster.peer="+hosts[j]+":9094")
			}
		}
		c.Nodes = append(c.Nodes, StartNode(t, nodeOpts))
		c.AwaitMembers(t, i+1, time.Duration(i+1)*2*time.Second)
	}
	c.AwaitVoters(t, n, 4*time.Second)
	return c
}

// Loopback returns a random loopback address, which is unlikely to be in use.
func Loopback() string {
	n := rand.Uint32()
	return fmt.Sprintf("127.%d.%d.%d", 64+n>>24%64, n>>16%256, 1+n%254)
}

// Sender returns the node that sent m, judging by the message's external URL. It returns nil if no
// node matches.
func (c *Cluster) Sender(m *Message) *Node {
	for _, n := range c.Nodes {
		name, _, _ := strings.Cut(n.Name, "+")
		if strings.HasPrefix(m.ExternalURL, "http://"+name+".test") {
			return n
		}
	}
	return nil
}

// AwaitMembers waits until every running node lists exactly the given number of peers.
func (c *Cluster) AwaitMembers(t testing.TB, want int, timeout time.Duration) {
	t.Helper()
	var peerCounts []int
	ok := Eventually(timeout, 50*time.Millisecond, func() bool {
		peerCounts = peerCounts[:0]
		for _, n := range c.Running() {
			st, err := n.Status()
			if err != nil {
				return false
			}
			peerCounts = append(peerCounts, len(st.Cluster.Peers))
		}
		return len(peerCounts) > 0 && !slices.ContainsFunc(peerCounts, func(k int) bool { return k != want })
	})
	if !ok {
		t.Fatalf("the nodes list %v peers, want %d each within %v", peerCounts, want, timeout)
	}
}

// Running returns the nodes that have not exited.
func (c *Cluster) Running() []*Node {
	var out []*Node
	for _, n := range c.Nodes {
		if n.Running() {
			out = append(out, n)
		}
	}
	return out
}

// Post sends alerts to all running nodes concurrently. Every node must accept them.
func (c *Cluster) Post(t testing.TB, alerts ...APIAlert) {
	t.Helper()
	var wg sync.WaitGroup
	for _, n := range c.Running() {
		wg.Go(func() {
			if r := n.PostAlerts(alerts...); r.Code != 200 {
				t.Errorf("POST alerts to %s: %v", n.Name, r)
			}
		})
	}
	wg.Wait()
}

// Terminate stops all running nodes concurrently. Each must exit with code 0.
func (c *Cluster) Terminate(t testing.TB) {
	t.Helper()
	var wg sync.WaitGroup
	for _, n := range c.Running() {
		wg.Go(func() { n.Terminate(t, stopTimeout) })
	}
	wg.Wait()
}

// stopTimeout is how long a node may take to exit after SIGTERM.
const stopTimeout = 15 * time.Second
