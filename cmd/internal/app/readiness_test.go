package app_test

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/alertmanager/featurecontrol"

	"tocsin/cmd/internal/app"
	"tocsin/httpapi/doctor"
)

// A node without a cluster reports which configuration it uses and what it is waiting for. It
// reports ready as soon as it can notify, so that an orchestrator goes on to start the next node.
func TestStatusOfNodeWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPartitionedCluster(t, 3)
		tc.net.Heal()
		first := tc.nodes[0]
		tc.start(first)
		first.wantReady(t, 10*time.Second, false)
		first.wantStatus(t, `"no_cluster":"This node has no cluster. It notifies using its own file from 00:00:1`)
		first.wantReady(t, 20*time.Second, true)
		first.wantStatus(t, `"no_cluster":"This node has no cluster. It notifies using its own file since 00:00:1`, `other nodes may send duplicates. It is waiting for:`)
		if w := first.do(http.MethodGet, "/api/tocsin/v1/config", ""); !strings.Contains(w.Body.String(), `"comment":"this node's own file, until it has a cluster"`) {
			t.Errorf("GET config = %d %s, want the node's own file", w.Code, w.Body)
		}
		tc.start(tc.nodes[1])
		tc.start(tc.nodes[2])
		// A member is ready even while it is partitioned.
		for _, n := range tc.nodes {
			waitFor(t, time.Minute, "the node is a member", func() bool { return isClosed(n.Ready()) })
		}
		tc.net.Split([]string{first.ip}, []string{tc.nodes[1].ip, tc.nodes[2].ip})
		time.Sleep(time.Minute)
		first.wantReady(t, 0, true)
		first.wantStatus(t, "degraded_since")
		tc.net.Heal()
		waitFor(t, time.Minute, "the node has a quorum again", func() bool { return first.Cluster().Peers.Quorum().Held })
	})
}

// A node that sees a cluster but cannot join it yet does not report ready. Otherwise a rolling update
// would continue and take down the majority.
func TestNotReadyBeforeItJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPartitionedCluster(t, 3)
		tc.net.Heal()
		late := tc.nodes[2]
		for _, n := range tc.nodes[:2] {
			n.opts.Settings.Raft.BootstrapExpect = 2
			tc.start(n)
		}
		late.opts.Settings.Raft.BootstrapExpect = 0
		waitFor(t, time.Minute, "two nodes form a cluster", func() bool { return isClosed(tc.nodes[0].Ready()) && isClosed(tc.nodes[1].Ready()) })
		tc.partition(tc.nodes[1], tc.nodes)
		time.Sleep(time.Minute)
		tc.start(late)
		late.wantReady(t, time.Minute, false)
		late.wantStatus(t, `until then leaves notifications to a member`)
		if s := late.Cluster().Status(); !strings.Contains(s.Node.Next, "tocsin help recover") {
			t.Errorf("the node waits for %s and suggests %q, want a suggestion of `tocsin help recover`", s.Node.Waiting, s.Node.Next)
		}
		tc.net.Heal()
		waitFor(t, time.Minute, "the third node joins", func() bool { return isClosed(late.Ready()) })
		late.wantReady(t, time.Second, true)
	})
}

// A flag can reject a configuration that worked. A rolling update must stop at the first node, or no node
// would notify. This test is not parallel, because the matcher syntax is global.
func TestNotReadyWithUnloadableConfiguration(t *testing.T) {
	useFeatures := func(features string) {
		if _, err := app.UseFeatures(features, slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
	}
	useFeatures("")
	defer useFeatures("")
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		n := tc.nodes[0]
		reload := func(matcher string) {
			t.Helper()
			routes := "  routes: [{matchers: ['" + matcher + "']}]\nreceivers:\n"
			writeFile(t, n.opts.Settings.ConfigFile, strings.Replace(testConfig, "receivers:\n", routes, 1))
			if err := n.Reload(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		const problem = "cannot load version"
		doctorFails := func() bool {
			return slices.ContainsFunc(doctor.Diagnose(n.Examine(t.Context())), func(c doctor.Check) bool {
				return c.Result == doctor.Fail && strings.Contains(c.Finding, problem)
			})
		}
		reload("summary=disk is full")
		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		useFeatures(featurecontrol.FeatureUTF8StrictMode)
		tc.start(n)
		n.wantReady(t, time.Minute, false)
		n.wantStatus(t, problem)
		if !doctorFails() {
			t.Error("doctor does not report the problem")
		}

		reload(`summary="disk is full"`)
		n.wantReady(t, time.Second, true)
		waitFor(t, 5*time.Second, "doctor's cached facts expire", func() bool { return !doctorFails() })
		tc.wantNotification("A")
	})
}

// The status reports a start delay, because a forgotten --dispatch.start-delay holds notifications
// back while nothing else looks wrong.
func TestStatusShowsStartDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 1, func(n *testNode) { n.opts.Settings.Dispatch.StartDelay = 20 * time.Minute })
		tc.post(`{"alertname":"Late"}`, time.Now().Add(24*time.Hour))
		time.Sleep(5 * time.Minute)
		tc.nodes[0].wantStatus(t, `"paused_until":"2000-01-01T00:20:00`, `"paused":"This node sends no notifications until 00:20:00 UTC, because of --dispatch.start-delay=20m."`)
		time.Sleep(16 * time.Minute)
		if got := tc.receiver.notificationsFor("Late", "firing"); len(got) != 1 {
			t.Errorf("got %d notifications after the delay, want 1", len(got))
		}
		if w := tc.nodes[0].do(http.MethodGet, "/api/tocsin/v1/status", ""); strings.Contains(w.Body.String(), "paused") {
			t.Errorf("the pause is still reported: %s", w.Body)
		}
	})
}

// wantReady checks the node's readiness after a delay.
func (n *testNode) wantReady(t *testing.T, after time.Duration, want bool) {
	t.Helper()
	time.Sleep(after)
	w := n.do(http.MethodGet, "/-/ready", "")
	if (w.Code == http.StatusOK) != want || !want && !strings.Contains(w.Body.String(), "Not ready: this node ") {
		t.Errorf("GET /-/ready = %d %s, want ready = %v", w.Code, w.Body, want)
	}
}

func (n *testNode) wantStatus(t *testing.T, parts ...string) {
	t.Helper()
	w := n.do(http.MethodGet, "/api/tocsin/v1/status", "")
	for _, part := range parts {
		if !strings.Contains(w.Body.String(), part) {
			t.Errorf("the status lacks %s: %s", part, w.Body)
		}
	}
}
