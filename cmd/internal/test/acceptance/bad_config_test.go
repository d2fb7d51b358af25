//go:build system

package acceptance_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// badConfig is a configuration that must be rejected.
type badConfig struct {
	name, text string
	// wantText must appear in the error.
	wantText string
	// line is the line number that Tocsin must report, or 0 to skip the check.
	line int
	// template is the content of x.tmpl, next to the configuration file.
	template string
	// crashesBefore is the first minor version of Alertmanager that does not crash on this
	// configuration. It is 0 if no version crashes, and 99 if all do.
	crashesBefore int
}

var badConfigs = []badConfig{
	{name: "broken YAML", text: "route:\n  receiver: hook\n  group_by: [a\nreceivers: []\n", wantText: "yaml"},
	{name: "tabs", text: "route:\n\treceiver: hook\n", wantText: "", line: 2},
	{name: "unknown key", text: "route:\n  receiver: hook\n  group_wiat: 1s\nreceivers:\n- name: hook\n", wantText: "group_wiat", line: 3},
	{name: "unknown section", text: "route: {receiver: hook}\nreceivers: [{name: hook}]\nrecievers: []\n", wantText: "recievers", line: 3}, //nolint:misspell // the typo is the test input
	{name: "unknown receiver", text: "route:\n  receiver: hook\n  routes:\n  - receiver: hool\nreceivers:\n- name: hook\n", wantText: "hool"},
	{name: "receiver twice", text: "route: {receiver: hook}\nreceivers:\n- name: hook\n- name: hook\n", wantText: "hook"},
	{name: "no route", text: "receivers:\n- name: hook\n", wantText: "route"},
	{name: "no receivers", text: "route: {receiver: hook}\n", wantText: "hook"},
	{name: "empty file", text: "", wantText: "route"},
	{name: "a list", text: "- route\n", wantText: ""},
	{name: "bad regex", text: "route:\n  receiver: hook\n  routes:\n  - matchers: ['a=~\"(\"']\nreceivers: [{name: hook}]\n", wantText: "missing closing )"},
	{name: "bad regex in match_re", text: "route:\n  receiver: hook\n  routes:\n  - match_re: {a: '['}\nreceivers: [{name: hook}]\n", wantText: "missing closing ]"},
	{name: "bad matcher", text: "route:\n  receiver: hook\n  routes:\n  - matchers: ['a']\nreceivers: [{name: hook}]\n", wantText: "a"},
	{name: "bad duration", text: "route: {receiver: hook, group_wait: soon}\nreceivers: [{name: hook}]\n", wantText: "soon"},
	{name: "interval of zero", text: "route: {receiver: hook, group_interval: 0s}\nreceivers: [{name: hook}]\n", wantText: "group_interval"},
	{name: "unknown time interval", text: "route:\n  receiver: hook\n  routes:\n  - mute_time_intervals: [nights]\nreceivers: [{name: hook}]\n", wantText: "nights"},
	{name: "bad time interval", text: "route: {receiver: hook}\nreceivers: [{name: hook}]\ntime_intervals:\n- name: n\n  time_intervals: [{times: [{start_time: '25:00', end_time: '26:00'}]}]\n", wantText: "25:00"},
	{name: "bad webhook URL", text: "route: {receiver: hook}\nreceivers:\n- name: hook\n  webhook_configs:\n  - url: 'ftp://x'\n", wantText: "ftp"},
	{name: "template that does not parse", text: "route: {receiver: hook}\nreceivers: [{name: hook}]\ntemplates: ['*.tmpl']\n", wantText: "nosuchfunction", template: `{{ define "x" }}{{ nosuchfunction }}{{ end }}`},
	{name: "template not closed", text: "route: {receiver: hook}\nreceivers: [{name: hook}]\ntemplates: ['*.tmpl']\n", wantText: "x.tmpl", template: `{{ define "x" }}{{ if true }}`},
	{name: "null integration", text: "route: {receiver: hook}\nreceivers:\n- name: hook\n  slack_configs: [null]\n", wantText: "slack", crashesBefore: 99},
	{name: "null webhook", text: "route: {receiver: hook}\nreceivers:\n- name: hook\n  webhook_configs: [null]\n", wantText: "webhook", crashesBefore: 99},
	{name: "null opsgenie", text: "route: {receiver: hook}\nreceivers:\n- name: hook\n  opsgenie_configs: [null]\n", wantText: "opsgenie", crashesBefore: 99},
	{name: "null route", text: "route:\n  receiver: hook\n  routes:\n  -\nreceivers: [{name: hook}]\n", wantText: "route", crashesBefore: 99},
	{name: "not UTF-8", text: "route: {receiver: hook}\nreceivers: [{name: \"ho\xff\xfeok\"}]\n", wantText: ""},
}

// write writes the configuration and its template to dir.
func (b badConfig) write(t *testing.T, dir string) {
	t.Helper()
	for file, text := range map[string]string{"config.yml": b.text, "x.tmpl": b.template} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// checkError checks the text of the error that rejected b.
func (b badConfig) checkError(t *testing.T, text string) {
	t.Helper()
	if !strings.Contains(strings.ToLower(text), strings.ToLower(b.wantText)) {
		t.Errorf("the error does not mention %q: %s", b.wantText, text)
	}
	if strings.Contains(text, "goroutine ") || strings.Contains(text, "panic:") {
		t.Errorf("the error is a crash: %s", text)
	}
	if b.line == 0 || testkit.UnderTest(t).Oracle {
		return
	}
	if !strings.Contains(text, fmt.Sprintf("line %d", b.line)) && !strings.Contains(text, fmt.Sprintf("config.yml:%d", b.line)) {
		t.Errorf("the error does not name line %d: %s", b.line, text)
	}
}

// TestBadConfigOnReload reloads one server with each bad configuration. The server must reject it
// and keep running the active configuration.
func TestBadConfigOnReload(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	good := config(hook, routing{wait: "1ms", interval: "500ms"})
	n := testkit.StartNode(t, testkit.NodeOptions{Config: good})
	before, err := n.Status()
	if err != nil {
		t.Fatal(err)
	}
	hash, _ := n.Metric("alertmanager_config_hash")
	for i, b := range badConfigs {
		if b.crashesBefore > 0 && testkit.UnderTest(t).Oracle {
			continue
		}
		t.Run(b.name, func(t *testing.T) {
			b.write(t, n.Dir)
			r := n.HTTPReload()
			if r.Code != http.StatusInternalServerError || !strings.HasPrefix(r.Body, "failed to reload config: ") {
				t.Fatalf("POST /-/reload: %v, want 500 with the reason", r)
			}
			b.checkError(t, r.Body)
			checkConfigUnchanged(t, n, before, hash)
			// The active configuration still sends notifications.
			name := fmt.Sprint("after ", i)
			notified := len(hook.Accepted())
			n.PostAlerts(testkit.A("alertname", name).API(time.Now()))
			if !hook.Await(notified+1, 3*time.Second) {
				t.Error("no notification after the rejected reload")
			}
		})
		if !n.Running() {
			t.Fatalf("the server exited on the case %q", b.name)
		}
	}
	checkOtherReloadFailures(t, n, before, hash)
	n.WriteConfig(t, good)
	if r := n.HTTPReload(); r.Code != http.StatusOK {
		t.Errorf("reload of the good configuration after the bad ones: %v, want 200", r)
	}
	if v, _ := n.Metric("alertmanager_config_last_reload_successful"); v != 1 {
		t.Errorf("config_last_reload_successful is %v after a good reload, want 1", v)
	}
}

// checkOtherReloadFailures checks a reload by SIGHUP and a reload with a missing file.
func checkOtherReloadFailures(t *testing.T, n *testkit.Node, before testkit.Status, hash float64) {
	t.Helper()
	n.WriteConfig(t, badConfigs[2].text)
	if n.Reload(t) {
		t.Error("SIGHUP loaded a bad configuration")
	}
	checkConfigUnchanged(t, n, before, hash)
	if err := os.Remove(filepath.Join(n.Dir, "config.yml")); err != nil {
		t.Fatal(err)
	}
	if r := n.HTTPReload(); r.Code != http.StatusInternalServerError || !strings.Contains(r.Body, "config.yml") {
		t.Errorf("reload without a file: %v, want 500 naming the file", r)
	}
	checkConfigUnchanged(t, n, before, hash)
}

// checkConfigUnchanged checks that the old configuration is still active and that the metrics
// report a failed reload.
func checkConfigUnchanged(t *testing.T, n *testkit.Node, before testkit.Status, hash float64) {
	t.Helper()
	if v, ok := n.Metric("alertmanager_config_last_reload_successful"); !ok || v != 0 {
		t.Errorf("config_last_reload_successful is %v (%v), want 0", v, ok)
	}
	if v, _ := n.Metric("alertmanager_config_hash"); v != hash && !testkit.UnderTest(t).Oracle {
		t.Errorf("config_hash went from %v to %v", hash, v)
	}
	if st, err := n.Status(); err != nil || st.Config.Original != before.Config.Original {
		t.Errorf("the active configuration changed (%v):\n%s", err, st.Config.Original)
	}
}

// TestBadConfigOnStart starts a server with each bad configuration. The server must report the
// problem and exit with code 1.
func TestBadConfigOnStart(t *testing.T) {
	t.Parallel()
	for _, b := range append([]badConfig{{name: "no file", wantText: "config.yml"}}, badConfigs...) {
		if b.template != "" && !testkit.UnderTest(t).Oracle {
			continue // a new node skips such a file, because it has no better version to keep
		}
		t.Run(b.name, func(t *testing.T) {
			if b.crashesBefore > 0 {
				testkit.SkipOracle(t, b.crashesBefore, "rejecting this configuration without a crash")
			}
			dir := t.TempDir()
			if b.text != "" || b.name == "empty file" {
				b.write(t, dir)
			}
			n := testkit.Launch(t, testkit.NodeOptions{Dir: dir})
			checkExitsWithError(t, n.Process)
			b.checkError(t, n.Log.Text())
		})
	}
}

// TestTimeZoneDataIsEmbedded checks that the binary needs no time zone files. Otherwise one machine
// without them would make the cluster reject every time interval with a location.
func TestTimeZoneDataIsEmbedded(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "config check")
	testkit.NeedRoot(t)
	file := filepath.Join(t.TempDir(), "c.yml")
	text := "route: {receiver: hook}\nreceivers: [{name: hook}]\ntime_intervals: [{name: n, time_intervals: [{location: Europe/Berlin}]}]\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	// Hide every directory in which Go looks for time zone files.
	hideZoneFiles := `mount -t tmpfs tmpfs /usr/share; GOROOT=/none exec "$@"`
	argv := append([]string{"--mount", "sh", "-ec", hideZoneFiles, "sh"}, testkit.UnderTest(t).Tool("config", "check", file)...)
	if out, err := exec.CommandContext(t.Context(), testkit.NeedTool(t, "unshare"), argv...).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
