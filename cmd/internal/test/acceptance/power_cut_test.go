//go:build system

package acceptance_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

// TestPowerCut cuts the power of all nodes at once, during writes. No acknowledged silence may be
// lost (I14), and no settled notification may be sent again (I11). The second cut happens around a
// snapshot, and also destroys every state.db.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, damageRecovery)
	testkit.NeedRoot(t)
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			testPowerCuts(t, nodes)
		})
	}
}

func testPowerCuts(t *testing.T, nodes int) {
	disk, err := fault.MakeDisk(filepath.Join(t.TempDir(), "disk"), 128<<20)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = disk.Close() })
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartFixed(t, nodes, testkit.NodeOptions{Dir: disk.Dir, Config: config(hook, routing{wait: "100ms"})})
	if err := errors.Join(disk.Freeze(), disk.Thaw()); err != nil { // syncs the configuration files
		t.Fatal(err)
	}
	var alerts []testkit.APIAlert
	var acknowledged []string
	notify := func() {
		alerts = append(alerts, testkit.A("alertname", fmt.Sprint("alert", len(alerts))).API(time.Now()))
		c.Post(t, alerts...)
		awaitSettled(t, c.Nodes[0], hook, len(alerts))
	}
	for cut := range 3 {
		notify()
		if cut == 1 {
			fillLog(t, c.Nodes[0])
		}
		acknowledged = append(acknowledged, silenceUntil(t, c, disk.PowerOff)...)
		if err := disk.PowerOn(); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Nodes {
			if cut == 1 {
				corruptFile(t, n, dataFiles["state.db"], damages[2])
			}
			n.Relaunch(t)
		}
		for _, n := range c.Nodes {
			n.AwaitServing(t)
			if !testkit.Eventually(20*time.Second, 50*time.Millisecond, func() bool { return lostSilences(n, acknowledged) == 0 }) {
				t.Fatalf("cut %d: %s has lost %d of %d silences", cut, n.Name, lostSilences(n, acknowledged), len(acknowledged))
			}
			if cut != 1 && strings.Contains(n.Log.Text(), "set aside") {
				t.Errorf("power cut %d damaged a file of %s", cut, n.Name)
			}
		}
	}
	notify()
	c.AwaitAgreement(t, 10*time.Second)
	if got := len(hook.Accepted()); got != len(alerts) {
		t.Errorf("got %d notifications, want %d (one per alert)", got, len(alerts))
	}
	if !testkit.Eventually(20*time.Second, 50*time.Millisecond, func() bool {
		found, _ := filepath.Glob(filepath.Join(c.Nodes[0].Dir, "raft", "snapshots", "*", "state.bin"))
		return len(found) > 0
	}) {
		t.Error("no snapshot was taken")
	}
}

// TestKilledNodeReplaysWithoutQuorum restarts one node whose state.db lags behind its Raft log,
// with no leader to provide the commit index.
func TestKilledNodeReplaysWithoutQuorum(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, damageRecovery)
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{wait: "100ms"})})
	acknowledged := silenceUntil(t, c, func() error { return nil })
	n := c.Nodes[0]
	n.Relaunch(t)
	n.AwaitListening(t)
	if !testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return lostSilences(n, acknowledged) == 0 }) {
		t.Errorf("%d of %d silences are lost", lostSilences(n, acknowledged), len(acknowledged))
	}
}

// silenceUntil creates silences on the first node until a random moment, at which it calls cutPower
// and kills all nodes. It returns the comments of the acknowledged silences.
func silenceUntil(t *testing.T, c *testkit.Cluster, cutPower func() error) []string {
	t.Helper()
	comment := func(n int) string { return fmt.Sprint(c.Nodes[0].PID(), "-", n) }
	committed := func(n int) bool {
		s := testkit.NewSilence("a", "b", time.Hour)
		s.Comment = comment(n)
		ok, _ := c.Nodes[0].PutReplicatedSilence(s)
		return ok
	}
	if !testkit.Eventually(20*time.Second, 100*time.Millisecond, func() bool { return committed(0) }) {
		t.Fatal("the cluster did not commit a silence within 20 s")
	}
	comments := []string{comment(0)}
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := 1; n < 1000 && committed(n); n++ {
			comments = append(comments, comment(n))
			time.Sleep(time.Millisecond)
		}
	})
	time.Sleep(rand.N(1200 * time.Millisecond)) // before, during or after a sync of state.db
	if err := cutPower(); err != nil {
		t.Error(err)
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	wg.Wait()
	return comments
}

// fillLog grows the Raft log past its 8 MiB limit while keeping the state small.
func fillLog(t *testing.T, n *testkit.Node) {
	t.Helper()
	s := testkit.NewSilence("a", "b", time.Hour)
	s.StartsAt = s.StartsAt.Add(time.Minute) // a pending silence is changed in place
	for i := range 17 {
		s.Comment = fmt.Sprint(i, strings.Repeat("x", 512<<10))
		s.ID = n.MustSilence(t, s)
	}
}

// lostSilences returns the number of comments for which n has no silence.
func lostSilences(n *testkit.Node, comments []string) int {
	has := make(map[string]bool)
	all, _ := n.Silences()
	for _, s := range all {
		has[s.Comment] = true
	}
	return len(slices.DeleteFunc(slices.Clone(comments), func(c string) bool { return has[c] }))
}

// awaitSettled waits until the given number of groups are notified and no claim is left.
func awaitSettled(t *testing.T, n *testkit.Node, hook *testkit.Sink, groups int) {
	t.Helper()
	settled := hook.Await(groups, 20*time.Second) && testkit.Eventually(10*time.Second, 10*time.Millisecond, func() bool {
		entries, _ := n.Metric("tocsin_fsm_ledger_entries")
		claims, ok := n.Metric("tocsin_claims_live")
		return ok && claims == 0 && int(entries) == groups
	})
	if !settled {
		t.Fatalf("timed out waiting for %d notifications to be sent and recorded", groups)
	}
}
