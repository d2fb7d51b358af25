//go:build system

package acceptance_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestLeaderDiesAtEndOfWindow kills the leader as a recurring silence's window ends. The firing
// alert must be notified, and the next leader must write the next window into the same silence. The
// recurrence rule must survive an update by amtool, which does not know about annotations.
func TestLeaderDiesAtEndOfWindow(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "recurring silences")
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(hook, routing{})})
	start := time.Now().UTC().Truncate(time.Minute)
	id := tocsinAt(t, c.Nodes[1], "silence", "add", "Disk", "--every", start.Format("day 15:04"), "--zone", "UTC", "--for", "1h", "-c", "patches")
	c.Post(t, testkit.A("alertname", "Disk").API(time.Now()))

	a := &amtool{t: t, path: testkit.NeedTool(t, "amtool"), home: t.TempDir(), node: c.Nodes[1]}
	end := time.Now().Add(10 * time.Second).Truncate(time.Second)
	a.mustRun("silence", "update", id, "--end="+end.Format(time.RFC3339))
	time.Sleep(time.Until(end) - 100*time.Millisecond) // too late for the leader to write the next window
	leaderOf(t, c).Kill()

	if !hook.Await(1, time.Minute) || hook.Accepted()[0].At.Before(end) {
		t.Errorf("want a notification after %v, got %v", end, hook.Accepted())
	}
	for _, n := range c.Running() {
		var s testkit.APISilence
		if !testkit.Eventually(time.Minute, 50*time.Millisecond, func() bool {
			s, _ = n.Silence(id)
			return s.StartsAt.Equal(start.Add(24*time.Hour)) && s.EndsAt.Equal(start.Add(25*time.Hour))
		}) {
			t.Errorf("silence on %s = %+v, want the next day's window", n.Name, s)
		}
		a.node = n
		if !strings.Contains(a.mustRun("silence", "query"), id) {
			t.Errorf("amtool does not list the silence on %s", n.Name)
		}
	}
}

// TestHelpMaintenance runs the commands for maintenance windows of `tocsin help silences` in order.
func TestHelpMaintenance(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "recurring silences")
	text := topicText(t, "silences#schedule-maintenance-windows")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
	for _, line := range regexp.MustCompile(`(?m)^    (?:\$ )?tocsin ([^#\n]+)`).FindAllStringSubmatch(text, -1) {
		var args []string
		for _, word := range regexp.MustCompile(`"[^"]*"|\S+`).FindAllString(line[1], -1) {
			args = append(args, strings.Trim(word, `"`))
		}
		tocsinAt(t, n, args...)
	}
	if out := tocsinAt(t, n, "silence", "next"); strings.Count(out, " 22:00 ") != 3 || strings.Count(out, "Tue ") != 3 || strings.Contains(out, "patches") {
		t.Errorf("want three monthly windows, got\n%s", out)
	}
	if out := tocsinAt(t, n, "silence", "query"); !strings.Contains(out, "(until resolved)") {
		t.Errorf("silence query shows no silence that lasts until resolved:\n%s", out)
	}
}
