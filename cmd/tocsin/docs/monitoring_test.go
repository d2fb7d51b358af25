package docs_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/cmd/tocsin/docs"
)

// rule is an alerting rule.
type rule struct {
	Alert, Expr         string
	Labels, Annotations map[string]string
}

func parseRules(t testing.TB, text string) []rule {
	t.Helper()
	var file struct {
		Groups []struct{ Rules []rule }
	}
	if err := yaml.Unmarshal([]byte(text), &file); err != nil {
		t.Fatal(err)
	}
	var out []rule
	for _, g := range file.Groups {
		out = append(out, g.Rules...)
	}
	return out
}

func promtool(t testing.TB, args ...string) string {
	t.Helper()
	out, err := exec.Command(testkit.NeedTool(t, "promtool"), args...).CombinedOutput()
	if err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// writeRuleFile writes text to a temporary file and returns its path.
func writeRuleFile(t testing.TB, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "rules.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// scenarios lists the promtool test files for the rules.
var scenarios = []string{"testdata/rules_test.yml", "testdata/days_test.yml"}

func TestRulesFire(t *testing.T) {
	if testing.Short() {
		t.Skip("runs promtool")
	}
	promtool(t, append([]string{"test", "rules"}, scenarios...)...)
}

func TestEveryRuleIsTested(t *testing.T) {
	var tests string
	for _, file := range scenarios {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		tests += string(text)
	}
	text, err := docs.Rules("")
	if err != nil {
		t.Fatal(err)
	}
	list := parseRules(t, text)
	if len(list) < 20 {
		t.Fatalf("there are %d rules, want at least 20", len(list))
	}
	for _, r := range list {
		if !strings.Contains(tests, `alertname="`+r.Alert+`"`) {
			t.Errorf("no scenario tests %s", r.Alert)
		}
		if r.Annotations["summary"] == "" || r.Annotations["description"] == "" || !slices.Contains([]string{"critical", "warning", "info"}, r.Labels["severity"]) {
			t.Errorf("%s has the labels %v and the annotations %v, want a severity, a summary and a description", r.Alert, r.Labels, r.Annotations)
		}
	}
}

// Routes that match the alert names of Alertmanager's mixin must keep working.
func TestMixinNames(t *testing.T) {
	text, err := docs.Rules("")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{
		"AlertmanagerFailedReload", "AlertmanagerMembersInconsistent", "AlertmanagerFailedToSendAlerts", "AlertmanagerClusterFailedToSendAlerts",
		"AlertmanagerConfigInconsistent", "AlertmanagerClusterDown", "AlertmanagerClusterCrashlooping", "AlertmanagerClusterFailedPeers",
	} {
		if !slices.ContainsFunc(parseRules(t, text), func(r rule) bool { return r.Alert == name }) {
			t.Errorf("no rule is named %s", name)
		}
	}
}

func TestRulesForAJob(t *testing.T) {
	text, err := docs.Rules("pager-eu")
	if err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", writeRuleFile(t, text))
	for _, r := range parseRules(t, text) {
		if strings.Contains(r.Expr, "=~") || strings.Count(r.Expr, `{job="pager-eu"`) == 0 || strings.Count(r.Expr, "{") != strings.Count(r.Expr, `{job="pager-eu"`) {
			t.Errorf("%s has %s, want every selector to match exactly that job", r.Alert, r.Expr)
		}
	}
	for _, bad := range []string{`a"b`, "a\nb", `a\b`, `a{}`, strings.Repeat("a", 201)} {
		if _, err := docs.Rules(bad); err == nil {
			t.Errorf("invalid job name %q was accepted", bad)
		}
	}
}

func TestDashboardParses(t *testing.T) {
	panels, err := testkit.Panels(docs.Dashboard())
	if err != nil {
		t.Fatal(err)
	}
	if len(panels) < 30 {
		t.Fatalf("the dashboard has %d expressions, want at least 30", len(panels))
	}
	text := "groups:\n- name: dashboard\n  rules:\n"
	for i, p := range panels {
		expr := strings.NewReplacer("$__rate_interval", "5m", "$job", ".+", "$integration", ".+").Replace(p.Expr)
		if strings.Contains(expr, "$") {
			t.Errorf("%s has a variable that the dashboard does not know: %s", p.Title, p.Expr)
		}
		if len(testkit.MetricsIn(expr)) == 0 {
			t.Errorf("%s reads no metric: %s", p.Title, p.Expr)
		}
		text += fmt.Sprintf("  - record: panel:%d\n    expr: %q\n", i, expr)
	}
	promtool(t, "check", "rules", writeRuleFile(t, text))
}
