package app_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A node without a cluster reports which configuration it uses and what it is waiting for. It is
// ready once it notifies, so that the next node is started.
func TestStatusOfNodeWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newPartitionedLab(t, 3)
		l.net.Heal()
		first := l.nodes[0]
		l.start(first)
		first.wantReady(t, 10*time.Second, false)
		first.wantStatus(t, `"no_cluster":"This node has no cluster. It notifies using its own file from 00:00:1`)
		first.wantReady(t, 20*time.Second, true)
		first.wantStatus(t, `"no_cluster":"This node has no cluster. It notifies using its own file since 00:00:1`, `other nodes may send duplicates. It is waiting for:`)
		if w := first.do(http.MethodGet, "/api/tocsin/v1/config", ""); !strings.Contains(w.Body.String(), `"comment":"this node's own file, until it has a cluster"`) {
			t.Errorf("what runs: %d %s", w.Code, w.Body)
		}
		l.start(l.nodes[1])
		l.start(l.nodes[2])
		// A member is ready even while it is partitioned.
		for _, n := range l.nodes {
			waitFor(t, time.Minute, "it is a member", func() bool { return isClosed(n.Ready()) })
		}
		l.net.Split([]string{first.ip}, []string{l.nodes[1].ip, l.nodes[2].ip})
		time.Sleep(time.Minute)
		first.wantReady(t, 0, true)
		first.wantStatus(t, "degraded_since")
		l.net.Heal()
		waitFor(t, time.Minute, "it is back", func() bool { return first.Cluster().Peers.Quorum().Held })
	})
}

// A node that sees a cluster but cannot join it yet notifies, but is not ready: a rolling update
// would continue and take down the majority.
func TestNotReadyBeforeItJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newPartitionedLab(t, 3)
		l.net.Heal()
		late := l.nodes[2]
		for _, n := range l.nodes[:2] {
			n.opts.Settings.Raft.BootstrapExpect = 2
			l.start(n)
		}
		late.opts.Settings.Raft.BootstrapExpect = 0
		waitFor(t, time.Minute, "two nodes form a cluster", func() bool { return isClosed(l.nodes[0].Ready()) && isClosed(l.nodes[1].Ready()) })
		l.partition(l.nodes[1], l.nodes)
		time.Sleep(time.Minute)
		l.start(late)
		late.wantReady(t, time.Minute, false)
		late.wantStatus(t, `It notifies using its own file since`)
		if s := late.Cluster().Status(); !strings.Contains(s.Node.Next, "tocsin help recover") {
			t.Errorf("it waits for %s, and the next step is %q", s.Node.Waiting, s.Node.Next)
		}
		l.net.Heal()
		waitFor(t, time.Minute, "it joins", func() bool { return isClosed(late.Ready()) })
		late.wantReady(t, time.Second, true)
	})
}

// The status reports a start delay, because a forgotten one holds notifications back while nothing
// else looks wrong.
func TestStatusShowsStartDelay(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a node for four hours")
	}
	synctest.Test(t, func(t *testing.T) {
		l := newLabWith(t, 1, func(n *labNode) { n.opts.Settings.Dispatch.StartDelay = 4 * time.Hour })
		l.post(`{"alertname":"Late"}`, time.Now().Add(24*time.Hour))
		time.Sleep(time.Hour)
		l.nodes[0].wantStatus(t, `"paused_until":"2000-01-01T04:00:00`, `"paused":"This node sends no notifications until 04:00:00 UTC, because of --dispatch.start-delay=4h."`)
		time.Sleep(3*time.Hour + time.Minute)
		if got := l.inbox.about("Late", "firing"); len(got) != 1 {
			t.Errorf("%d notifications after the delay", len(got))
		}
		if w := l.nodes[0].do(http.MethodGet, "/api/tocsin/v1/status", ""); strings.Contains(w.Body.String(), "paused") {
			t.Errorf("the pause is still reported: %s", w.Body)
		}
	})
}

// wantReady checks the node's readiness after a delay.
func (n *labNode) wantReady(t *testing.T, after time.Duration, want bool) {
	t.Helper()
	time.Sleep(after)
	w := n.do(http.MethodGet, "/-/ready", "")
	if (w.Code == http.StatusOK) != want || !want && !strings.Contains(w.Body.String(), "Not ready: this node ") {
		t.Errorf("ready: %d %s, want %v", w.Code, w.Body, want)
	}
}

func (n *labNode) wantStatus(t *testing.T, parts ...string) {
	t.Helper()
	w := n.do(http.MethodGet, "/api/tocsin/v1/status", "")
	for _, part := range parts {
		if !strings.Contains(w.Body.String(), part) {
			t.Errorf("the status lacks %s: %s", part, w.Body)
		}
	}
}
