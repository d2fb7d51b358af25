//go:build system

package acceptance_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/httpapi/backend"
)

// amtool is Debian's amtool 0.25, pointed at a node.
type amtool struct {
	t    *testing.T
	path string
	home string // an empty directory, so that amtool finds no configuration file
	node *testkit.Node
}

// output is the result of an amtool command.
type output struct {
	code           int
	stdout, stderr string
}

func newAmtool(t *testing.T, cfg string) *amtool {
	t.Helper()
	path := testkit.NeedTool(t, "amtool")
	return &amtool{t: t, path: path, home: t.TempDir(), node: testkit.StartNode(t, testkit.NodeOptions{Config: cfg})}
}

// run runs a command without amtool's version check.
func (a *amtool) run(args ...string) output {
	a.t.Helper()
	return a.exec(append([]string{"--no-version-check"}, args...)...)
}

func (a *amtool) exec(args ...string) output {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), 20*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, a.path, append([]string{"--alertmanager.url=" + a.node.Base}, args...)...)
	cmd.Env = append(os.Environ(), "HOME="+a.home, "TZ=UTC")
	var out, errout strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errout
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		a.t.Fatalf("run amtool %q: %v", args, err)
	}
	return output{cmd.ProcessState.ExitCode(), trimLines(out.String()), trimLines(errout.String())}
}

// mustRun runs a command that must succeed and returns its standard output.
func (a *amtool) mustRun(args ...string) string {
	a.t.Helper()
	o := a.run(args...)
	if o.code != 0 || o.stderr != "" {
		a.t.Errorf("amtool %q: exit code %d, stderr %q", args, o.code, o.stderr)
	}
	return o.stdout
}

// mustFail runs a command that must fail with wantText on standard error.
func (a *amtool) mustFail(wantText string, args ...string) {
	a.t.Helper()
	if o := a.run(args...); o.code != 1 || !strings.Contains(o.stderr, wantText) {
		a.t.Errorf("amtool %q: exit code %d, stderr %q, want 1 and %q", args, o.code, o.stderr, wantText)
	}
}

// checkOutput compares got with want, ignoring trailing spaces in want.
func (a *amtool) checkOutput(what, got, want string) {
	a.t.Helper()
	want = trimLines(want)
	if got != want {
		a.t.Errorf("%s is\n%s\nwant\n%s", what, got, want)
	}
}

// trimLines removes trailing spaces from each line, and leading and trailing empty lines.
func trimLines(s string) string {
	lines := strings.Split(s, "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.Trim(strings.Join(lines, "\n"), "\n")
}

const amtoolConfig = `route:
  receiver: default
  group_by: [alertname]
  group_wait: 1ms
  routes:
  - matchers: ['team="db"', 'sev=~"hi.*"']
    receiver: db
    continue: true
  - match: {team: web}
    receiver: web
    routes:
    - match_re: {host: 'a|b'}
      receiver: web-ab
receivers: [{name: default}, {name: db}, {name: web}, {name: web-ab}]
`

func TestAmtoolAlerts(t *testing.T) {
	t.Parallel()
	a := newAmtool(t, amtoolConfig)
	for _, args := range [][]string{
		{"alertname=x", "host=a", "--annotation=summary=it is down", "--generator-url=http://p.test/g", "--start=2026-01-02T03:04:05Z"},
		{"y", "team=db", "--start=2026-01-02T03:04:06Z"},
	} {
		args = append([]string{"alert", "add", "--end=2056-01-02T03:04:05Z"}, args...)
		if out := a.mustRun(args...); out != "" {
			t.Errorf("alert add printed %q, want nothing", out)
		}
	}
	a.mustFail("at least one label pair required", "alert", "add")
	a.mustFail("[400]", "alert", "query", `host=~"(`)

	var got string
	checkNow(t, "alerts active", func() (bool, string) {
		got = a.mustRun("alert")
		return !strings.Contains(got, "unprocessed"), got
	})
	a.checkOutput("alert", got, `
Alertname  Starts At                Summary     State
x          2026-01-02 03:04:05 UTC  it is down  active
y          2026-01-02 03:04:06 UTC              active
`)
	a.checkOutput("alert query host=a", a.mustRun("alert", "query", "host=a", "-o", "extended"), `
Labels                  Annotations           Starts At                Ends At                  Generator URL    State
alertname="x" host="a"  summary="it is down"  2026-01-02 03:04:05 UTC  2056-01-02 03:04:05 UTC  http://p.test/g  active
`)
	a.checkOutput("alert query --silenced", a.mustRun("alert", "query", "--silenced"), "Alertname  Starts At  Summary  State")
	a.checkOutput("alert query of a receiver", a.mustRun("alert", "query", "--receiver=d.f.*", "x"), `
Alertname  Starts At                Summary     State
x          2026-01-02 03:04:05 UTC  it is down  active
`)
	var list []testkit.APIAlert
	if err := json.Unmarshal([]byte(a.mustRun("alert", "query", "-o", "json", "y")), &list); err != nil || len(list) != 1 || list[0].Labels["team"] != "db" {
		t.Errorf("alert query -o json gives %+v (%v), want only the alert of team db", list, err)
	}
}

func TestAmtoolSilences(t *testing.T) {
	t.Parallel()
	a := newAmtool(t, amtoolConfig)
	header := "ID                                    Matchers                   Ends At                  Created By  Comment\n"
	id := a.mustRun("silence", "add", "alertname=x", "host=~a.*", "-c", "why not", "-a", "me", "--end=2056-01-02T03:04:05Z")
	if !regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`).MatchString(id) {
		t.Fatalf("silence add printed %q, want a UUID", id)
	}
	a.mustFail("comment required", "silence", "add", "alertname=x")
	a.mustFail("no matchers specified", "silence", "add", "-c", "x")
	a.checkOutput("silence query", a.mustRun("silence", "query"), header+id+`  alertname="x" host=~"a.*"  2056-01-02 03:04:05 UTC  me          why not`)
	a.checkOutput("silence query -q", a.mustRun("silence", "query", "-q"), id)
	a.checkOutput("silence query alertname=x", a.mustRun("silence", "query", "-q", "alertname=x"), id)
	a.checkOutput("silence query alertname=y", a.mustRun("silence", "query", "-q", "alertname=y"), "")

	a.checkOutput("silence update", a.mustRun("silence", "update", "--end=2056-02-02T03:04:05Z", "-c", "longer", id),
		header+id+`  alertname="x" host=~"a.*"  2056-02-02 03:04:05 UTC  me          longer`)
	a.checkOutput("silence query -q after the update", a.mustRun("silence", "query", "-q"), id)

	a.checkOutput("silence expire", a.mustRun("silence", "expire", id), "")
	a.checkOutput("silence query after the end", a.mustRun("silence", "query", "-q"), "")
	a.checkOutput("silence query --expired", a.mustRun("silence", "query", "-q", "--expired"), id)
	unknown := "11111111-1111-1111-1111-111111111111"
	a.mustFail("404", "silence", "update", "-c", "x", unknown)
	if testkit.UnderTest(t).OlderThan(27) {
		a.mustFail("[500]", "silence", "expire", unknown)
	} else {
		a.mustFail("404", "silence", "expire", unknown)
	}
}

func TestAmtoolSilenceImport(t *testing.T) {
	t.Parallel()
	a := newAmtool(t, amtoolConfig)
	silence := func(name string, end time.Time) string {
		s := testkit.NewSilence("alertname", name, 0)
		s.StartsAt, s.EndsAt, s.ID = end.Add(-time.Hour), end, "22222222-2222-2222-2222-22222222222"+name
		text, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	future, past := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	runImport := func(text string) output {
		file := filepath.Join(t.TempDir(), "silences.json")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return a.run("silence", "import", file)
	}
	names := func() string {
		list, err := a.node.Silences()
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		for _, s := range list {
			fmt.Fprintf(&b, "%s=%s ", s.Matchers[0].Name, s.Matchers[0].Value)
		}
		return b.String()
	}
	// Unknown IDs are imported as new silences.
	if o := runImport("[" + silence("1", future) + "]"); o.code != 0 || o.stderr != "" {
		t.Errorf("import of a valid silence: %+v, want success", o)
	}
	if got := names(); got != "alertname=1 " {
		t.Errorf("silences after the import: %s, want alertname=1", got)
	}
	// Importing invalid JSON or an invalid silence changes nothing. The exit code is not checked,
	// because amtool 0.25 exits with 0.
	runImport("[{")
	if o := runImport(`[` + silence("2", past) + `]`); !strings.Contains(o.stderr, "end time can't be in the past") {
		t.Errorf("import of an expired silence: %+v, want an error about its end time", o)
	}
	if got := names(); got != "alertname=1 " {
		t.Errorf("silences after two bad imports: %s, want alertname=1", got)
	}
	// Valid silences are imported even if others in the file are invalid.
	o := runImport("[" + strings.Join([]string{silence("3", past), silence("4", future), `{"matchers":[]}`, silence("5", future)}, ",") + "]")
	if n := strings.Count(o.stderr, "Error adding silence"); n != 2 {
		t.Errorf("import of four silences, two of them invalid: %+v, want two errors", o)
	}
	if got := names(); len(strings.Fields(got)) != 3 || !strings.Contains(got, "=4 ") || !strings.Contains(got, "=5 ") {
		t.Errorf("silences after the partial import: %s, want 1, 4 and 5", got)
	}
}

func TestAmtoolConfigAndCluster(t *testing.T) {
	t.Parallel()
	a := newAmtool(t, amtoolConfig)
	shown := a.mustRun("config", "show")
	for _, want := range []string{"receiver: web-ab", "group_wait: 1ms", "resolve_timeout: 5m"} {
		if !strings.Contains(shown, want) {
			t.Errorf("config show does not have %q:\n%s", want, shown)
		}
	}
	st, err := a.node.Status()
	if err != nil {
		t.Fatal(err)
	}
	var got string
	testkit.Eventually(15*time.Second, 200*time.Millisecond, func() bool {
		got = a.mustRun("cluster", "show", "-o", "extended")
		return strings.Contains(got, "ready")
	})
	a.checkOutput("cluster show", got, fmt.Sprintf("Cluster Status:  ready\nNode Name:       %[1]s\n\nAddress%[3]s  Name\n%[2]s  %[1]s",
		st.Cluster.Name, a.node.Peer, strings.Repeat(" ", len(a.node.Peer)-len("Address"))))
}

func TestAmtoolRoutes(t *testing.T) {
	t.Parallel()
	a := newAmtool(t, amtoolConfig)
	routes := func(args ...string) []string { return append([]string{"config", "routes"}, args...) }
	if !testkit.UnderTest(t).OlderThan(28) {
		// amtool 0.25 rejects the unknown settings in a newer server's configuration, so give it
		// the file.
		file := "--config.file=" + filepath.Join(a.node.Dir, "config.yml")
		routes = func(args ...string) []string { return append([]string{"config", "routes"}, append(args, file)...) }
	}
	mustRunRoutes := func(args ...string) string {
		o := a.run(routes(args...)...)
		if o.code != 0 {
			t.Errorf("amtool %q: %+v", routes(args...), o)
		}
		return o.stdout
	}
	a.checkOutput("config routes show", mustRunRoutes("show"), `
Routing tree:
.
└── default-route  receiver: default
    ├── {sev=~"hi.*",team="db"}  continue: true  receiver: db
    └── {team="web"}  receiver: web
        └── {host=~"^(?:a|b)$"}  receiver: web-ab
`)
	for _, c := range []struct {
		labels []string
		want   string
	}{
		{[]string{"team=db", "sev=high"}, "db"},
		{[]string{"team=web", "host=a"}, "web-ab"},
		{[]string{"team=web", "host=abc"}, "web"},
		{nil, "default"},
	} {
		a.checkOutput(fmt.Sprint("config routes test ", c.labels), mustRunRoutes(append([]string{"test"}, c.labels...)...), c.want)
	}
	o := a.run(routes("test", "--verify.receivers=web", "host=a")...)
	if o.code != 1 || !strings.Contains(o.stdout, "WARNING: Expected receivers did not match resolved receivers.") {
		t.Errorf("routes test with the wrong receiver: %+v, want exit code 1 and a warning", o)
	}
	for file, want := range map[string]int{"config.yml": 0, "none.yml": 1} {
		if o := a.run("check-config", filepath.Join(a.node.Dir, file)); o.code != want {
			t.Errorf("check-config %s: %+v, want exit code %d", file, o, want)
		}
	}
}

// TestAmtoolVersionCheck runs amtool with its default version check, which may warn but must not
// fail.
func TestAmtoolVersionCheck(t *testing.T) {
	t.Parallel()
	a := newAmtool(t, amtoolConfig)
	st, err := a.node.Status()
	if err != nil {
		t.Fatal(err)
	}
	if want := backend.AlertmanagerVersion; !testkit.UnderTest(t).Oracle && st.VersionInfo.Version != want {
		t.Errorf("version = %q, want %s, the Alertmanager version whose API Tocsin implements", st.VersionInfo.Version, want)
	}
	if _, ok := a.node.Metric("tocsin_build_info"); !ok && !testkit.UnderTest(t).Oracle {
		t.Error("the metric tocsin_build_info is missing")
	}
	o := a.exec("silence", "query", "-q")
	if o.code != 0 {
		t.Errorf("silence query with the version check: %+v, want exit code 0", o)
	}
	if st.Uptime.IsZero() || time.Since(st.Uptime) > time.Minute {
		t.Errorf("uptime = %v, want a time within the last minute", st.Uptime)
	}
	if r := a.node.Get("/-/healthy"); r.Code != http.StatusOK || !strings.HasPrefix(r.Body, "OK") {
		t.Errorf("GET /-/healthy: %v", r)
	}
}
