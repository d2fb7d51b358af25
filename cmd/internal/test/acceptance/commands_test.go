//go:build system

package acceptance_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestReceiverTest sends a test notification through a receiver of the active configuration. It
// must appear in the audit log, but not in the deliveries.
func TestReceiverTest(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "testing receivers")
	hook := testkit.NewSink(t, "hook")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(hook, routing{})})
	if out := mustRunTocsin(t, "receiver", "test", "hook", "--address", n.AdminAddress()); !strings.Contains(out, "ok") || !strings.Contains(out, "HTTP 200") {
		t.Errorf("receiver test printed %q, want ok and HTTP 200", out)
	}
	// The checks below also show that a dry run is neither sent nor audited.
	if out := mustRunTocsin(t, "receiver", "test", "hook", "--dry-run", "--address", n.AdminAddress()); !strings.Contains(out, "TEST of receiver hook") {
		t.Errorf("receiver test --dry-run printed %q, want the request", out)
	}
	got := hook.Accepted()
	if len(got) != 1 || got[0].Message.Status != "firing" || !strings.Contains(got[0].Message.CommonAnnotations["summary"], "TEST of receiver hook") {
		t.Errorf("the receiver got %+v, want one firing test notification", got)
	}
	mustRunTocsin(t, "receiver", "test", "hook", "--resolved", "--address", n.AdminAddress())
	if got := hook.Accepted(); len(got) != 2 || got[1].Message.Status != "resolved" || got[1].Message.GroupKey != got[0].Message.GroupKey {
		t.Errorf("the receiver got %+v, want a second, resolved notification for the same group", got)
	}
	hook.RespondWith(403)
	if out, err := runTocsin(t, "receiver", "test", "hook", "--address", n.AdminAddress()); err == nil || !strings.Contains(out, "FAILED") || !strings.Contains(out, "403") {
		t.Errorf("receiver test with a 403 response: %v: %s, want a failure that names the status", err, out)
	}
	if out := mustRunTocsin(t, "audit", "list", "--action", "receiver.test", "--address", n.AdminAddress()); strings.Count(out, "receiver.test") != 3 || !strings.Contains(out, "failed") {
		t.Errorf("audit log = %s, want three tests, including a failed one", out)
	}
	if out := mustRunTocsin(t, "deliveries", "--address", n.AdminAddress()); strings.Contains(out, "hook") {
		t.Errorf("deliveries = %s, want no test notifications", out)
	}
}

// TestAddressFailover checks that commands skip an unreachable address.
func TestAddressFailover(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "several addresses")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
	addresses := "127.0.0.1:1," + n.Base
	mustRunTocsin(t, "silence", "add", "x", "-c", "new disks", "-d", "1h", "--address", addresses)
	id := n.MustSilence(t, testkit.NewSilence("alertname", "y", time.Hour))
	mustRunTocsin(t, "silence", "extend", id[:8], "+1h", "--address", addresses)
	mustRunTocsin(t, "silence", "expire", "alertname=x", "--address", addresses)
	s, err := n.Silence(id)
	if err != nil || time.Until(s.EndsAt) < 90*time.Minute {
		t.Errorf("extended silence = %+v, %v; want it to end in two hours", s, err)
	}
	if out := mustRunTocsin(t, "report", "--address", addresses); !strings.Contains(out, `alertname="y"`) || strings.Contains(out, `alertname="x"`) {
		t.Errorf("the report lacks the active silence, or lists the expired one:\n%s", out)
	}
}
