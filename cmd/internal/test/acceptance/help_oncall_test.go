//go:build system

package acceptance_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestHelpOnCall checks the note commands of `tocsin help on-call`.
func TestHelpOnCall(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "acknowledgements and notes")
	hook := testkit.NewSink(t, "hook")
	a := newAmtool(t, config(hook, routing{}))
	a.node.PostAlerts(testkit.A("alertname", "DiskFull", "instance", "db1").API(time.Now()), testkit.A("alertname", "Disk").API(time.Now()))
	if !hook.Await(2, time.Minute) {
		t.Fatal("the two alerts were not notified")
	}
	id := tocsinAt(t, a.node, "note", "add", "instance=db1", "-c", "old WAL files")
	for _, args := range [][]string{{"why", "instance=db1"}, {"note", "list"}} {
		if out := tocsinAt(t, a.node, args...); !strings.Contains(out, "old WAL files") {
			t.Errorf("%v does not show the note: %s", args, out)
		}
	}
	tocsinAt(t, a.node, "note", "remove", id)
	if out := tocsinAt(t, a.node, "note", "list"); strings.Contains(out, id) {
		t.Errorf("the removed note is still listed: %s", out)
	}
}
