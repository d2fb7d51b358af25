package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// newEmptyFixture returns a fixture with a network but no nodes. Add nodes with launch.
func newEmptyFixture(t *testing.T, name, prefix string) *fixture {
	t.Helper()
	testkit.SkipOracle(t, 0, "bootstrapping a cluster")
	l := newLAN(t, name, prefix)
	return &fixture{t: t, lan: l, hook: testkit.NewSinkAt(t, "hook", l.addr(1)+":0"), cluster: &testkit.Cluster{}, zero: time.Now()}
}

// launch starts node i on a new host at address 10+i, with default flags and the given nodes as
// peers.
func (s *fixture) launch(i int, config string, peers ...int) *testkit.Node {
	s.t.Helper()
	name := fmt.Sprint("n", i)
	n := s.launchAt(s.lan.host(name, 10+i), 10+i, testkit.NodeOptions{Name: name, Config: config}, peers...)
	s.cluster.Nodes = append(s.cluster.Nodes, n)
	return n
}

// launchAt starts a node on an existing host.
func (s *fixture) launchAt(host []string, last int, o testkit.NodeOptions, peers ...int) *testkit.Node {
	s.t.Helper()
	o.Wrap, o.Host = host, s.lan.addr(last)
	o.Flags = append(o.Flags, "--web.listen-address", "--cluster.listen-address", "--cluster.settle-timeout")
	for _, p := range peers {
		o.Flags = append(o.Flags, "--cluster.peer="+s.lan.addr(10+p)+":9094")
	}
	n := testkit.Launch(s.t, o)
	n.Client = testkit.NewClient("http://" + o.Host + ":9093")
	s.t.Cleanup(func() {
		if n.Running() {
			n.Terminate(s.t, 15*time.Second)
		}
	})
	return n
}

// awaitCluster waits until the running nodes form one cluster with the given number of voters. It
// returns the time since the last node started.
func (s *fixture) awaitCluster(limit time.Duration, voters int) time.Duration {
	s.t.Helper()
	began := s.cluster.Nodes[len(s.cluster.Nodes)-1].Started
	var last string
	if !testkit.Eventually(limit, 50*time.Millisecond, func() bool {
		ids := make(map[string]bool)
		for _, n := range s.cluster.Running() {
			st := s.status(n)
			last = fmt.Sprintf("%s: %+v", n.Name, st)
			if st.Cluster.ID == "" || !st.Cluster.Quorum.Held || st.Cluster.Quorum.Voters != voters {
				return false
			}
			ids[st.Cluster.ID] = true
		}
		return len(ids) == 1
	}) {
		s.t.Fatalf("no cluster of %d voters within %v; last: %s", voters, limit, last)
	}
	return time.Since(began)
}

// clusterStatus holds the status fields that describe a node's membership.
type clusterStatus struct {
	Node struct {
		ID      string `json:"id"`
		State   string `json:"state"`
		Waiting string `json:"waiting"`
	} `json:"node"`
	Cluster struct {
		ID     string `json:"id"`
		Leader *struct {
			ID string `json:"id"`
		} `json:"leader"`
		Quorum struct {
			Held   bool `json:"held"`
			Voters int  `json:"voters"`
		} `json:"quorum"`
	} `json:"cluster"`
	Peers []struct {
		ID    string `json:"id"`
		Name  string `json:"name"`
		Role  string `json:"role"`
		Alive bool   `json:"alive"`
	} `json:"peers"`
}

func (s *fixture) status(n *testkit.Node) (st clusterStatus) {
	if r := n.Get("/api/tocsin/v1/status"); r.Code == http.StatusOK {
		_ = json.Unmarshal([]byte(r.Body), &st) // the zero value is a node without a cluster
	}
	return st
}

// admin returns args with the address of n's admin socket.
func admin(n *testkit.Node, args ...string) []string {
	return append(args, "--address", "unix://"+filepath.Join(n.Dir, "admin.sock"))
}

// postAndAwait posts an alert to all running nodes and waits for exactly one notification.
func (s *fixture) postAndAwait(name string, limit time.Duration) {
	s.t.Helper()
	s.post(name, s.cluster.Running()...)
	s.awaitNotified(name, limit, 1, 1)
}

// leader returns the current leader.
func (s *fixture) leader() *testkit.Node {
	s.t.Helper()
	st := s.status(s.cluster.Running()[0])
	i := slices.IndexFunc(s.cluster.Nodes, func(n *testkit.Node) bool {
		return st.Cluster.Leader != nil && s.status(n).Node.ID == st.Cluster.Leader.ID
	})
	if i < 0 {
		s.t.Fatalf("no leader: %+v", st)
	}
	return s.cluster.Nodes[i]
}

// TestTwoOfThreeBootstrap starts two of three nodes that list each other as peers. They must
// bootstrap a cluster and notify, and the third must join when it starts.
func TestTwoOfThreeBootstrap(t *testing.T) {
	t.Parallel()
	s := newEmptyFixture(t, "f", "10.51.106")
	config := trioConfig(s.hook.URL)
	s.launch(1, config, 1, 2, 3)
	s.launch(2, config, 1, 2, 3)
	if took := s.awaitCluster(20*time.Second, 2); took < 10*time.Second {
		t.Errorf("two of three bootstrapped a cluster after %v: want a wait of 10 s for the third", took)
	}
	s.postAndAwait("two", 5*time.Second)
	s.launch(3, config, 1, 2, 3)
	s.awaitCluster(10*time.Second, 3)
	s.postAndAwait("three", 5*time.Second)
	time.Sleep(3 * time.Second) // one group interval
	s.awaitNotified("two", 0, 1, 1)
}

// TestPeersNeverStart checks that a node without reachable peers notifies using its local file, and
// that status and doctor explain why.
func TestPeersNeverStart(t *testing.T) {
	t.Parallel()
	s := newEmptyFixture(t, "w", "10.51.107")
	n := s.launch(1, trioConfig(s.hook.URL), 1, 2, 3)
	if !testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return n.Get("/-/healthy").Code == http.StatusOK }) {
		t.Fatal("it does not serve")
	}
	s.post("alone", n)
	s.awaitNotified("alone", 30*time.Second, 1, 1)
	if took := s.notifications("alone")[0].At.Sub(n.Started); took < 17*time.Second || took > 22*time.Second {
		t.Errorf("the node notified %v after its start, want 17.5 s", took)
	}
	if r := n.Get("/-/ready"); r.Code != http.StatusOK {
		t.Errorf("GET /-/ready: %v", r)
	}
	for _, args := range [][]string{{"status"}, {"doctor"}} {
		out, _ := runTocsin(t, admin(n, args...)...) // doctor exits with an error here
		for _, want := range []string{"no cluster", s.lan.addr(12) + ":9094", s.lan.addr(13) + ":9094"} {
			if !strings.Contains(out, want) {
				t.Errorf("tocsin %s does not contain %q:\n%s", args[0], want, out)
			}
		}
	}
}

// TestWithoutUDP blocks UDP between the nodes. They must still bootstrap promptly, and fail over
// within seconds when the leader dies.
func TestWithoutUDP(t *testing.T) {
	t.Parallel()
	s := newEmptyFixture(t, "u", "10.51.108")
	s.lan.nft("add table bridge u\n" +
		"add chain bridge u between { type filter hook forward priority 0; }\n" +
		"add rule bridge u between iifname \"u-p*\" ip protocol udp drop\n")
	config := trioConfig(s.hook.URL)
	for i := 1; i <= 3; i++ {
		s.launch(i, config, 1, 2, 3)
	}
	if took := s.awaitCluster(15*time.Second, 3); took > 8*time.Second {
		t.Errorf("three of three bootstrapped a cluster after %v, want it at once", took)
	}
	s.postAndAwait("before", 5*time.Second)
	s.cluster.AwaitSettled(t, 5*time.Second)
	s.leader().Kill()
	s.postAndAwait("after", 10*time.Second)
}

// runTocsin runs a command of the binary under test and returns its combined output.
func runTocsin(t testing.TB, args ...string) (out string, err error) {
	t.Helper()
	argv := testkit.UnderTest(t).Tool(args...)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	b, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput()
	return string(b), err
}
