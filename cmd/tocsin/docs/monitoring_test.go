package docs_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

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

// scenarios lists the promtool test files for the rules.
var scenarios = []string{"testdata/rules_test.yml", "testdata/days_test.yml", "testdata/broken_node_test.yml", "testdata/silences_test.yml"}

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

// runbookEntry matches an entry of the runbooks, and captures its alerts and its text.
var runbookEntry = regexp.MustCompile("(?m)^- ((?:`\\w+`(?:, )?)+):(.*(?:\n  .*)*)")

// Whoever gets one of these alerts must find its name in the manual, with something to do.
func TestEveryRuleHasRunbook(t *testing.T) {
	topic, err := docs.Find("runbooks")
	if err != nil {
		t.Fatal(err)
	}
	steps := make(map[string]string)
	for _, entry := range runbookEntry.FindAllStringSubmatch(topic.Text, -1) {
		for name := range strings.SplitSeq(entry[1], ", ") {
			steps[strings.Trim(name, "`")] = entry[2]
		}
	}
	text, err := docs.Rules("")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range parseRules(t, text) {
		if step := steps[r.Alert]; !strings.Contains(step, "`") {
			t.Errorf("%s has the runbook %q, want a step with a command or a flag", r.Alert, step)
		}
		if description := r.Annotations["description"]; !strings.Contains(description, "`tocsin help runbooks`") {
			t.Errorf("%s has the description %q, want it to cite the runbooks", r.Alert, description)
		}
		if found, err := docs.Find(r.Alert); found.Name != topic.Name {
			t.Errorf("Find(%s) = %q, %v; want the runbooks", r.Alert, found.Name, err)
		}
		delete(steps, r.Alert)
	}
	for name := range steps {
		t.Errorf("the runbooks list %s, but no rule has that name", name)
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
