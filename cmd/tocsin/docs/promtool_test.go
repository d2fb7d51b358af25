//go:build system

package docs_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/cmd/tocsin/docs"
)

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

func TestRulesFire(t *testing.T) {
	promtool(t, append([]string{"test", "rules"}, scenarios...)...)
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
