//go:build system

package e2e_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestLeaderKilledUnderPrometheus feeds three nodes from a real Prometheus, and kills the leader
// when half of the groups have been notified and the other half are still in group_wait. Every
// group must be notified once as firing and once as resolved (I1, I2).
func TestLeaderKilledUnderPrometheus(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "a Raft leader")
	const groups = 20
	l := testkit.NewLAN(t, "k", "198.51.110")
	hook := testkit.NewSinkAt(t, "hook", l.Addr(1)+":0")
	c := startTrio(t, l, fmt.Sprintf(`route: {receiver: hook, group_by: [node], group_wait: 5s, group_interval: 3s, repeat_interval: 1h}
receivers: [{name: hook, webhook_configs: [{url: %q}]}]
`, hook.URL))
	exp := newExporter(t, l.Addr(1))
	startPrometheus(t, l.Addr(1)+":9090", exp, []string{l.Addr(11) + ":9093", l.Addr(12) + ":9093", l.Addr(13) + ":9093"})
	setUp := func(from, to int, value float64) {
		for i := from; i < to; i++ {
			exp.set(map[string]float64{fmt.Sprintf(`e2e_up{node="n%d"}`, i): value})
		}
	}
	await := func(what string, ok func() bool) {
		t.Helper()
		if !testkit.Eventually(time.Minute, 50*time.Millisecond, ok) {
			t.Fatalf("timed out waiting for %s; %d notifications so far", what, len(hook.Accepted()))
		}
	}
	leader := -1
	metricIs := func(n *testkit.Node, name string, want float64) bool {
		got, ok := n.Metric(name)
		return ok && got == want
	}
	await("a leader with three voters", func() bool {
		leader = slices.IndexFunc(c.Nodes, func(n *testkit.Node) bool { return metricIs(n, "tocsin_raft_leader", 1) })
		return leader >= 0 && metricIs(c.Nodes[leader], "tocsin_raft_voters", 3)
	})

	setUp(0, groups/2, 0)
	await("the first notifications to be recorded", func() bool {
		return len(hook.Accepted()) >= groups/2 && metricIs(c.Nodes[leader], "tocsin_claims_live", 0)
	})
	setUp(groups/2, groups, 0)
	await("the second half of the groups", func() bool { return metricIs(c.Nodes[leader], "alertmanager_dispatcher_aggregation_groups", groups) })
	c.Nodes[leader].Kill()
	await("the notifications of the second half", func() bool { return len(hook.Accepted()) >= groups })
	setUp(0, groups, 1)
	await("all groups to resolve", func() bool {
		return !slices.ContainsFunc(c.Running(), func(n *testkit.Node) bool { return !metricIs(n, "alertmanager_dispatcher_aggregation_groups", 0) })
	})

	got, want := map[string]int{}, map[string]int{}
	for _, a := range hook.Accepted() {
		got[a.Message.GroupLabels["node"]+" "+a.Message.Status]++
	}
	for i := range groups {
		want[fmt.Sprintf("n%d firing", i)], want[fmt.Sprintf("n%d resolved", i)] = 1, 1
	}
	if !maps.Equal(got, want) {
		t.Errorf("notifications = %v, want one firing and one resolved for each of %d groups", got, groups)
	}
}
