//go:build system

package acceptance_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestImportContinuesNotifications checks that a node notifies an alert that resolved during the
// switch from Alertmanager, and counts repeat_interval from Alertmanager's last notification.
func TestImportContinuesNotifications(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "importing")
	const repeat = 10 * time.Second
	alertmanagerPath := testkit.NeedTool(t, "prometheus-alertmanager")
	hook := testkit.NewSink(t, "hook")
	o := testkit.NodeOptions{
		Name: "alertmanager", Dir: t.TempDir(), Program: alertmanagerPath,
		Config: config(hook, routing{wait: "100ms", repeat: repeat.String()}),
	}
	am := testkit.StartNode(t, o)
	stillFiring, resolving := testkit.A("alertname", "still").API(time.Now()), testkit.A("alertname", "over").API(time.Now())
	am.PostAlerts(stillFiring, resolving)
	if !hook.Await(2, 5*time.Second) {
		t.Fatal("the Alertmanager did not notify")
	}
	notified := hook.Accepted()[1].At
	awaitLogged(t, am, "still", "over")
	am.Terminate(t, 10*time.Second)

	o.Name, o.Program = "node", ""
	n := testkit.StartNode(t, o)
	ended := time.Now()
	resolving.EndsAt = &ended
	n.PostAlerts(stillFiring, resolving)
	if !hook.Await(3, 5*time.Second) {
		t.Fatal("the alert that resolved during the switch was not notified")
	}
	if m := hook.Accepted()[2].Message; m.GroupLabels["alertname"] != "over" || m.Status != "resolved" {
		t.Errorf("first notification after the switch: %s for %v, want resolved for alertname=over", m.Status, m.GroupLabels)
	}
	if !hook.Await(4, repeat+5*time.Second) {
		t.Fatal("the notification of the firing alert was not repeated")
	}
	all := hook.Accepted()
	if m := all[3].Message; m.GroupLabels["alertname"] != "still" || m.Status != "firing" {
		t.Errorf("second notification after the switch: %s for %v, want firing for alertname=still", m.Status, m.GroupLabels)
	}
	if after := all[3].At.Sub(notified); after < repeat-time.Second || after > repeat+4*time.Second {
		t.Errorf("the notification was repeated %v after Alertmanager sent it, want about %v", after, repeat)
	}
	// A restart does not import again.
	n.Terminate(t, 10*time.Second)
	restarted := testkit.StartNode(t, o)
	restarted.PostAlerts(stillFiring)
	time.Sleep(3 * time.Second)
	if got := len(hook.Accepted()); got != 4 {
		t.Errorf("after a restart the receiver has %d messages, want 4", got)
	}
}

// awaitLogged waits until Alertmanager's notification log has the first notification of each named
// alert. It waits for the group's second flush, which starts only after the first is logged.
func awaitLogged(t *testing.T, am *testkit.Node, names ...string) {
	t.Helper()
	for _, name := range names {
		flush := regexp.MustCompile(`flushing.*\[` + name + `\[`)
		if !testkit.Eventually(10*time.Second, 20*time.Millisecond, func() bool { return len(flush.FindAllString(am.Log.Text(), 2)) == 2 }) {
			t.Fatalf("the Alertmanager has not flushed %q twice", name)
		}
	}
}

// TestMigrateCheck inspects a running Alertmanager, given only its address and configuration file.
func TestMigrateCheck(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "tocsin migrate check")
	hook := testkit.NewSink(t, "hook")
	am := testkit.StartNode(t, testkit.NodeOptions{
		Name: "alertmanager", Dir: t.TempDir(), Config: config(hook, routing{}), Program: testkit.NeedTool(t, "prometheus-alertmanager"),
		Flags: []string{"--cluster.peer=127.0.0.1:1"}, NoWait: true,
	})
	am.MustSilence(t, testkit.NewSilence("alertname", "muted", time.Hour))
	argv := testkit.UnderTest(t).Tool("migrate", "check", "--url", am.Base, "--config", filepath.Join(am.Dir, "config.yml"))
	out, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		t.Errorf("migrate check: %v, want success\n%s", err, out)
	}
	for _, want := range []string{"found Alertmanager 0.", "from its /debug/pprof/cmdline", "active or pending silences: 1", "--cluster.peer (this one has 1)", "the configuration is valid"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the output does not contain %q:\n%s", want, out)
		}
	}
}

// TestImportsAlertmanagerData starts a node on Alertmanager's data directory. The silences must
// stay active, and no notification may be repeated.
func TestImportsAlertmanagerData(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "importing")
	alertmanagerPath := testkit.NeedTool(t, "prometheus-alertmanager")
	hook := testkit.NewSink(t, "hook")
	o := testkit.NodeOptions{Name: "alertmanager", Dir: t.TempDir(), Config: config(hook, routing{wait: "100ms"}), Program: alertmanagerPath}
	am := testkit.StartNode(t, o)
	id := am.MustSilence(t, testkit.NewSilence("alertname", "muted", time.Hour))
	notified, muted := testkit.A("alertname", "old").API(time.Now()), testkit.A("alertname", "muted").API(time.Now())
	am.PostAlerts(notified, muted)
	if !hook.Await(1, 5*time.Second) {
		t.Fatal("the Alertmanager did not notify")
	}
	awaitLogged(t, am, "old")
	am.Terminate(t, 10*time.Second)

	o.Name, o.Program = "node", ""
	n := testkit.StartNode(t, o)
	if state, err := silenceState(n, id); state != "active" {
		t.Errorf("the Alertmanager's silence is %q (%v), want it active with the same ID", state, err)
	}
	n.PostAlerts(notified, muted, testkit.A("alertname", "new").API(time.Now()))
	time.Sleep(3 * time.Second)
	var names []string
	for _, a := range hook.Accepted() {
		names = append(names, a.Message.GroupLabels["alertname"])
	}
	if len(names) != 2 || names[1] != "new" {
		t.Errorf("the receiver was notified of %v, want old and then new", names)
	}
}
