package config_test

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

var update = flag.Bool("update", false, "update the golden file")

// TestBroken compares the problems of all broken sample configurations with the golden file.
func TestBroken(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join(sampleDir, "broken", "*.yml"))
	if err != nil || len(paths) < 20 {
		t.Fatalf("found %d broken configurations: %v", len(paths), err)
	}
	var got bytes.Buffer
	for _, p := range paths {
		text, err := os.ReadFile(p)
		if err != nil {
			t.Fatal(err)
		}
		problems := config.Check(filepath.Base(p), text)
		if len(problems) == 0 {
			t.Errorf("%s: no problems found", p)
		}
		for _, problem := range problems {
			fmt.Fprintln(&got, problem)
		}
		if c, err := config.Load(&model.ConfigVersion{YAML: text}, config.Options{}); err == nil && len(c.Defects()) == 0 {
			t.Errorf("%s: Load succeeded without defects", p)
		}
	}
	if bytes.Contains(got.Bytes(), []byte("hush")) {
		t.Error("a problem shows a secret")
	}
	golden := filepath.Join(sampleDir, "broken.golden")
	if *update {
		if err := os.WriteFile(golden, got.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	compareLines(t, got.String(), string(readSample(t, "broken.golden")))
}

func compareLines(t *testing.T, got, want string) {
	t.Helper()
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range max(len(g), len(w)) {
		var a, b string
		if i < len(g) {
			a = g[i]
		}
		if i < len(w) {
			b = w[i]
		}
		if a != b {
			t.Fatalf("line %d is\n%s\nwant\n%s\n(run the test with -update if the new ones are right)", i+1, a, b)
		}
	}
}

// For all of Alertmanager's own samples, Check finds problems exactly if Alertmanager's parser
// rejects the file.
func TestAgreesWithAlertmanager(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/prometheus/alertmanager").Output()
	if err != nil {
		t.Fatal(err)
	}
	samples := 0
	for _, pattern := range []string{"*/testdata/*.yml", "*/*/testdata/*.yml", "doc/examples/*.yml", "examples/*/*.yml"} {
		paths, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(out)), pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range paths {
			samples++
			text, err := os.ReadFile(p)
			if err != nil {
				t.Fatal(err)
			}
			_, upstreamErr := amconfig.Load(string(text))
			if problems := config.Check("x.yml", text); (len(problems) == 0) != (upstreamErr == nil) {
				t.Errorf("%s: Check() = %v, but Alertmanager's parser returns %v; want both to accept or both to reject", p, problems, upstreamErr)
			}
		}
	}
	if samples < 50 {
		t.Errorf("found %d samples, want at least 50", samples)
	}
}

// FuzzCheck checks that Check never panics, and that Alertmanager loads everything that passes.
func FuzzCheck(f *testing.F) {
	for _, name := range []string{"guide.yml", "all.yml", "broken/nulls.yml", "broken/merged.yml", "broken/matchers.yml", "broken/bomb.yml"} {
		b, err := os.ReadFile(filepath.Join(sampleDir, name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Add([]byte("route: &r {receiver: a, routes: [*r]}"))
	f.Add([]byte("a: &a {<<: *a}"))
	f.Add([]byte("<<: [1]\nroute: {receiver: a}\nreceivers: [{name: a, email_configs: [{body: {}, subject: []}]}]"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if len(config.Check("x.yml", text)) > 0 {
			return
		}
		exported, err := config.Export(&model.ConfigVersion{YAML: text})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := amconfig.Load(string(exported)); err != nil {
			t.Fatalf("Alertmanager rejects a file that passed Check: %v", err)
		}
	})
}

// An empty global http_config is refused only if Alertmanager's parser cannot read the file.
func TestEmptyGlobalHTTPConfig(t *testing.T) {
	for integration, isRefused := range map[string]bool{
		`webhook_configs: [{url: "http://hook/"}]`:                                        false,
		`telegram_configs: [{bot_token: t, chat_id: 1}]`:                                  false,
		`slack_configs: [{api_url: "http://hook/"}]`:                                      true,
		`webhook_configs: [{url: "http://hook/", http_config: {}}]`:                       false,
		`email_configs: [{to: a@example.com, from: b@example.com, smarthost: "mail:25"}]`: false,
	} {
		text := "global:\n  http_config:\n    # proxy_url: http://proxy\nroute: {receiver: a}\nreceivers: [{name: a, " + integration + "}]\n"
		got := config.CheckVersion(config.MainFile, &model.ConfigVersion{YAML: []byte(text)}, config.Options{})
		if isRefused && (len(got) != 1 || got[0].Line != 2) {
			t.Errorf("%s: problems = %v, want one in line 2", integration, got)
		} else if !isRefused && len(got) > 0 {
			t.Errorf("%s: problems = %v, want none", integration, got)
		}
	}
}
