//go:build system

package e2e_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

// newLoopbackFixture starts three nodes on loopback addresses. They notify url, or the fixture's
// sink if url is empty. dirs optionally gives their data directories.
func newLoopbackFixture(t *testing.T, url string, dirs ...string) *fixture {
	t.Helper()
	testkit.SkipOracle(t, 0, "surviving this fault")
	testkit.NeedRoot(t)
	hook := testkit.NewSink(t, "hook")
	if url == "" {
		url = hook.URL
	}
	c := &testkit.Cluster{}
	hosts := []string{testkit.Loopback(), testkit.Loopback(), testkit.Loopback()}
	for i, host := range hosts {
		o := testkit.NodeOptions{Name: fmt.Sprintf("n%d", i+1), Config: trioConfig(url)}
		if len(dirs) > 0 {
			o.Dir = dirs[i]
		}
		o.Flags = []string{
			"--web.listen-address=" + host + ":9093", "--cluster.listen-address=" + host + ":9094",
			"--web.external-url=http://" + o.Name + ".test/", "--cluster.peer-name=" + o.Name, "--cluster.peer-timeout=3s",
		}
		for _, other := range hosts[:i] {
			o.Flags = append(o.Flags, "--cluster.peer="+other+":9094")
		}
		c.Nodes = append(c.Nodes, testkit.StartNode(t, o))
		c.AwaitMembers(t, i+1, 10*time.Second)
	}
	c.AwaitVoters(t, len(hosts), 10*time.Second)
	return &fixture{t: t, hook: hook, cluster: c, t0: time.Now()}
}

// nodeState holds the status fields that the fault tests read.
type nodeState struct {
	Node struct {
		State   string `json:"state"`
		Storage string `json:"storage_error"`
	} `json:"node"`
	Cluster struct {
		Leader *struct {
			Name string `json:"name"`
		} `json:"leader"`
	} `json:"cluster"`
	Peers []struct {
		Self     bool `json:"self"`
		Alive    bool `json:"alive"`
		Degraded bool `json:"degraded"`
	} `json:"peers"`
}

// peersHealthy reports whether all peers are alive and not degraded.
func (st nodeState) peersHealthy() bool {
	for _, p := range st.Peers {
		if !p.Self && (!p.Alive || p.Degraded) {
			return false
		}
	}
	return len(st.Peers) > 1
}

func (s *fixture) state(n *testkit.Node) (out nodeState, ok bool) {
	r := n.Get("/api/tocsin/v1/status")
	return out, r.Code == 200 && json.Unmarshal([]byte(r.Body), &out) == nil
}

// leaderSeenBy returns the leader according to the given node, or nil.
func (s *fixture) leaderSeenBy(observer *testkit.Node) *testkit.Node {
	st, ok := s.state(observer)
	if !ok || st.Cluster.Leader == nil {
		return nil
	}
	i := slices.IndexFunc(s.cluster.Nodes, func(n *testkit.Node) bool { return n.Name == st.Cluster.Leader.Name })
	if i < 0 {
		return nil
	}
	return s.cluster.Nodes[i]
}

// pickNode returns the leader if leader is true, and a follower otherwise.
func (s *fixture) pickNode(leader bool) *testkit.Node {
	s.t.Helper()
	var found *testkit.Node
	s.await(10*time.Second, "there is a leader", func() bool { found = s.leaderSeenBy(s.cluster.Nodes[0]); return found != nil })
	if found == nil {
		s.t.FailNow()
	}
	if leader {
		return found
	}
	return s.peersOf(found)[0]
}

// peersOf returns all nodes except n.
func (s *fixture) peersOf(n *testkit.Node) []*testkit.Node {
	return slices.DeleteFunc(slices.Clone(s.cluster.Nodes), func(m *testkit.Node) bool { return m == n })
}

// await waits until check returns true, and fails the test if the timeout expires first.
// description names the condition in messages.
func (s *fixture) await(timeout time.Duration, description string, check func() bool) {
	s.t.Helper()
	began := time.Now()
	if !testkit.Eventually(timeout, 50*time.Millisecond, check) {
		s.t.Errorf("timed out after %v waiting until %s", timeout, description)
		return
	}
	s.t.Logf("%s: after %.1f s", description, time.Since(began).Seconds())
}

// pause suspends nodes until resume is called.
func (s *fixture) pause(nodes ...*testkit.Node) (resume func()) {
	s.t.Helper()
	for _, n := range nodes {
		if err := fault.Pause(n.PID()); err != nil {
			s.t.Error(err)
		}
	}
	resume = func() {
		for _, n := range nodes {
			if n.Running() {
				_ = fault.Resume(n.PID()) // later checks catch a failure
			}
		}
	}
	s.t.Cleanup(resume)
	return resume
}

// awaitHealthy waits until every node has a leader and working storage, and is not degraded.
func (s *fixture) awaitHealthy(timeout time.Duration) {
	s.t.Helper()
	s.await(timeout, "all nodes are healthy again", func() bool {
		return !slices.ContainsFunc(s.cluster.Nodes, func(n *testkit.Node) bool {
			st, ok := s.state(n)
			v, known := n.Metric("tocsin_degraded")
			return !ok || st.Node.Storage != "" || st.Cluster.Leader == nil || !known || v != 0
		})
	})
}

// checkOnce checks that each group was notified once as firing and, if status is "resolved", then
// once as resolved.
func (s *fixture) checkOnce(status string, names ...string) {
	s.t.Helper()
	for _, name := range names {
		var statuses []string
		for _, a := range s.notifications(name) {
			statuses = append(statuses, a.Message.Status)
		}
		want := []string{"firing"}
		if status == "resolved" {
			want = append(want, "resolved")
		}
		if !slices.Equal(statuses, want) {
			s.t.Errorf("%s was notified as %v, want %v", name, statuses, want)
		}
	}
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}
