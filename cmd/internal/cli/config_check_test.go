package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const goodConfig = `route:
  receiver: team
receivers:
  - name: team
    webhook_configs:
      - url: http://127.0.0.1:1/
templates: [team.tmpl]
`

func TestConfigCheck(t *testing.T) {
	dir := writeFiles(t, "good.yml", goodConfig, "team.tmpl", `{{ define "x" }}y{{ end }}`,
		"bad.yml", "route:\n  receiver: nobody\n  group_wait: soon\nreceivers:\n  - name: team\n    webhok_configs: []\n")
	good, bad := filepath.Join(dir, "good.yml"), filepath.Join(dir, "bad.yml")
	if got := run("", "config", "check", good); got.code != 0 || got.out != good+": valid: 1 receiver, 0 inhibit rules, 1 template\n" {
		t.Errorf("got %+v, want a summary of the valid file", got)
	}
	got := run("", "config", "check", good, bad, filepath.Join(dir, "none.yml"))
	if got.code != 1 || !strings.Contains(got.err, "validation failed for 2 of 3 files") {
		t.Errorf("got %+v, want 2 of 3 files to fail", got)
	}
	for _, want := range []string{bad + ":3:", bad + ":6:", "none.yml"} {
		if !strings.Contains(got.err, want) {
			t.Errorf("stderr does not name %s:\n%s", want, got.err)
		}
	}
	// The JSON output has one object per file.
	got = run("", "config", "check", good, bad, filepath.Join(dir, "none.yml"), "-o", "json")
	type problem struct {
		File    string
		Line    int
		Message string
	}
	var files []struct {
		File      string
		Receivers int
		Problems  []problem
	}
	for dec := json.NewDecoder(strings.NewReader(got.out)); dec.More(); {
		files = append(files, struct {
			File      string
			Receivers int
			Problems  []problem
		}{})
		if err := dec.Decode(&files[len(files)-1]); err != nil {
			t.Fatalf("%v in %s", err, got.out)
		}
	}
	if got.code != 1 || len(files) != 3 || files[0].Receivers != 1 || len(files[0].Problems) != 0 || files[1].File != bad ||
		len(files[1].Problems) < 2 || files[1].Problems[0].File != bad || files[1].Problems[0].Line == 0 ||
		len(files[2].Problems) != 1 || !strings.Contains(files[2].Problems[0].Message, "no such file") {
		t.Errorf("code %d, %+v; want one valid file, one with problems and one missing", got.code, files)
	}
}

// A referenced file may exist only on the nodes, so a missing one is a warning, not an error.
func TestConfigCheckOfMissingFiles(t *testing.T) {
	dir := writeFiles(t, "hook", "http://127.0.0.1:1/", "c.yml", "")
	file, missingPath := filepath.Join(dir, "c.yml"), filepath.Join(dir, "gone")
	write := func(path string) {
		t.Helper()
		text := "route: {receiver: team}\nreceivers:\n  - name: team\n    webhook_configs:\n      - url_file: " + path + "\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(missingPath)
	if got := run("", "config", "check", file); got.code != 1 || !strings.HasPrefix(got.err, file+":5:19: ") || !strings.Contains(got.err, "--allow-missing-files") {
		t.Errorf("got %+v, want a failure at the missing path that names the flag", got)
	}
	got := run("", "config", "check", "--allow-missing-files", file)
	if got.code != 0 || !strings.Contains(got.out, ": valid") || !strings.HasPrefix(got.err, file+":5:19: warning: ") || !strings.Contains(got.err, missingPath) {
		t.Errorf("got %+v, want a valid file and a warning at the missing path", got)
	}
	if got := run("", "config", "check", "--allow-missing-files", file, "-o", "json"); got.err != "" || !strings.Contains(got.out, `"missing_files"`) || !strings.Contains(got.out, missingPath) {
		t.Errorf("got %+v, want missing_files in the JSON and nothing on stderr", got)
	}
	write(filepath.Join(dir, "hook"))
	if got := run("", "config", "check", "--allow-missing-files", file); got.code != 0 || got.err != "" {
		t.Errorf("existing file: got %+v, want no warning", got)
	}
	// A missing CA file is also only a warning, although a node could not build the receiver
	// without it.
	write(filepath.Join(dir, "hook") + "\n        http_config: {tls_config: {ca_file: " + missingPath + "}}")
	if got := run("", "config", "check", "--allow-missing-files", file); got.code != 0 || !strings.HasPrefix(got.err, file+":6:45: warning: on this machine: ") {
		t.Errorf("got %+v, want a warning at the ca_file", got)
	}
}

func TestConfigCheckWarnsOfInvalidEmail(t *testing.T) {
	text := "global: {smtp_smarthost: 'localhost:25', smtp_from: a@example.org}\nroute: {receiver: team}\nreceivers: [{name: team, email_configs: [{to: oncall}]}]\n"
	file := filepath.Join(writeFiles(t, "c.yml", text), "c.yml")
	if got := run("", "config", "check", file); got.code != 0 || !strings.HasPrefix(got.err, file+":3:") || !strings.Contains(got.err, `: warning: no mail can be sent to "oncall"`) {
		t.Errorf("got %+v, want a warning about the address", got)
	}
	if got := run("", "config", "check", file, "-o", "json"); got.code != 0 || got.err != "" || !strings.Contains(got.out, `"warnings"`) {
		t.Errorf("got %+v, want warnings in the JSON and nothing on stderr", got)
	}
}

func TestConfigCheckWithExtensionsFile(t *testing.T) {
	main := filepath.Join(writeFiles(t, "main.yml", goodConfig), "main.yml")
	dir := writeFiles(t, "good.yaml", "receivers: {team: {limit: {messages: 1, per: 1m}}}\n", "bad.yaml", "receivers: {nobody: {}}\n")
	good, bad := filepath.Join(dir, "good.yaml"), filepath.Join(dir, "bad.yaml")
	for _, c := range []struct {
		args   []string
		code   int
		output string
	}{
		{[]string{main, "--config.extensions-file", good}, 0, good + ": valid: 1 receiver"},
		{[]string{main, "--config.extensions-file", bad}, 1, bad + ":1:"},
		{[]string{main, "--config.extensions-file", filepath.Join(dir, "none.yml")}, 1, "correct --config.extensions-file"},
		{[]string{good}, 0, good + ": valid on its own"},
		{[]string{filepath.Join(writeFiles(t, "alertmanager.yml", "heartbeats: {}\n"), "alertmanager.yml")}, 1, "it belongs in tocsin.yml"},
	} {
		got := run("", append([]string{"config", "check"}, c.args...)...)
		if got.code != c.code || !strings.Contains(got.out+got.err, c.output) {
			t.Errorf("config check %q = %+v, want exit code %d and %q", c.args, got, c.code, c.output)
		}
	}
}
