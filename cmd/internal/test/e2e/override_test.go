//go:build system

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestOverrideDuringPartition creates an override on an isolated node. The two sides then disagree
// about who is on call, so both people must be notified. After the partition heals, all nodes have
// the override.
func TestOverrideDuringPartition(t *testing.T) {
	t.Parallel()
	s := newLANFixture(t, "v", "198.51.141")
	nodes, dir := s.cluster.Nodes, t.TempDir()
	ann, bob := testkit.NewSinkAt(t, "ann", s.lan.Addr(1)+":0"), testkit.NewSinkAt(t, "bob", s.lan.Addr(1)+":0")
	run := func(n *testkit.Node, args ...string) string {
		t.Helper()
		out, err := runTocsin(t, viaAdminSocket(n, args...)...)
		if err != nil {
			t.Fatalf("tocsin %v on %s: %v\n%s", args, n.Name, err, out)
		}
		return strings.Join(strings.Fields(out), " ")
	}
	awaitOnCall := func(want string) {
		t.Helper()
		for _, n := range nodes {
			s.await(time.Minute, n.Name+" shows "+want, func() bool { return strings.Contains(run(n, "oncall"), want) })
		}
	}
	count := func(sink *testkit.Sink, name string) int { return len((&fixture{hook: sink}).notifications(name)) }

	noError(t, os.WriteFile(filepath.Join(dir, "alertmanager.yml"), fmt.Appendf(nil, `
route: {receiver: ops, group_by: [alertname], group_wait: 1s, group_interval: 1h}
receivers: [{name: ops}, {name: ann, webhook_configs: [{url: %s}]}, {name: bob, webhook_configs: [{url: %s}]}]
`, ann.URL, bob.URL), 0o600))
	noError(t, os.WriteFile(filepath.Join(dir, "tocsin.yml"), fmt.Appendf(nil,
		"receivers: {ops: {rotation: {members: [ann, bob], start: %s, zone: UTC}}}", time.Now().UTC().Add(-time.Hour).Format("2006-01-02 15:04")), 0o600))
	s.cluster.AwaitVoters(t, 3, time.Minute)
	run(nodes[0], "config", "apply", filepath.Join(dir, "alertmanager.yml"))
	awaitOnCall("ops ann")

	s.lan.Partition("n3", "n1")
	s.lan.Partition("n3", "n2")
	s.await(time.Minute, "n3 has lost its quorum", func() bool { return !s.status(nodes[2]).Cluster.Quorum.Held })
	if out := run(nodes[2], "oncall", "override", "ops", "bob", "-d", "1h"); !strings.Contains(out, "no quorum") {
		t.Errorf("the isolated node printed %q, want a warning about the quorum", out)
	}
	s.post("during", nodes...)
	s.await(time.Minute, "ann and bob are notified", func() bool { return count(ann, "during") > 0 && count(bob, "during") > 0 })

	s.lan.Heal()
	awaitOnCall("ops bob (for ann)")
	s.awaitReconnected(nodes[2])
	if out := run(nodes[0], "audit", "list"); strings.Count(out, "override.create") != 1 {
		t.Errorf("audit log = %s, want one override.create", out)
	}
	s.post("after", nodes...)
	s.await(time.Minute, "bob is notified", func() bool { return count(bob, "after") > 0 })
	if n := count(ann, "after"); n > 0 {
		t.Errorf("ann got %d notifications during the override, want none", n)
	}

	// The group's next tick is an hour away, so only the end of the override can notify ann.
	_, id, _ := strings.Cut(run(nodes[1], "oncall", "ops"), "COMMENT ")
	run(nodes[1], "oncall", "end", id[:min(len(id), 4)])
	awaitOnCall("ops ann")
	s.await(time.Minute, "ann is notified when the override ends", func() bool { return count(ann, "after") > 0 })
	s.cluster.AwaitAgreement(t, 10*time.Second)
}
