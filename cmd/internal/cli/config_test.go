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

// folder is a folder with files, given as name, text, name, text…
func folder(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		if err := os.WriteFile(filepath.Join(dir, files[i]), []byte(files[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestConfigCheck(t *testing.T) {
	dir := folder(t, "good.yml", goodConfig, "team.tmpl", `{{ define "x" }}y{{ end }}`,
		"bad.yml", "route:\n  receiver: nobody\n  group_wait: soon\nreceivers:\n  - name: team\n    webhok_configs: []\n")
	good, bad := filepath.Join(dir, "good.yml"), filepath.Join(dir, "bad.yml")
	if got := run("", "config", "check", good); got.code != 0 || got.out != good+": good: 1 receivers, 0 inhibit rules, 1 templates\n" {
		t.Error(got)
	}
	got := run("", "config", "check", good, bad, filepath.Join(dir, "none.yml"))
	if got.code != 1 || !strings.Contains(got.err, "2 of 3 files cannot be used") {
		t.Error(got)
	}
	for _, want := range []string{bad + ":3:", bad + ":6:", "none.yml"} {
		if !strings.Contains(got.err, want) {
			t.Errorf("does not name %s:\n%s", want, got.err)
		}
	}
	// For programs, one object a file, the bad ones with their problems.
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
		t.Errorf("code %d, %+v", got.code, files)
	}
}

// TestConfigCheckWarnsOfFiles: the check cannot know what is on the nodes, so a file
// that is not on this machine is said, at the line that names it, and no failure.
func TestConfigCheckWarnsOfFiles(t *testing.T) {
	dir := folder(t, "hook", "http://127.0.0.1:1/", "c.yml", "")
	file, gone := filepath.Join(dir, "c.yml"), filepath.Join(dir, "gone")
	write := func(path string) {
		t.Helper()
		text := "route: {receiver: team}\nreceivers:\n  - name: team\n    webhook_configs:\n      - url_file: " + path + "\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(gone)
	got := run("", "config", "check", file)
	if got.code != 0 || !strings.Contains(got.out, "good") || !strings.HasPrefix(got.err, file+":5:19: warning: ") || !strings.Contains(got.err, gone) {
		t.Error(got)
	}
	if got := run("", "config", "check", file, "-o", "json"); got.err != "" || !strings.Contains(got.out, `"missing_files"`) || !strings.Contains(got.out, gone) {
		t.Error(got)
	}
	write(filepath.Join(dir, "hook"))
	if got := run("", "config", "check", file); got.code != 0 || got.err != "" {
		t.Errorf("the file is there: %+v", got)
	}
	// Without these no node can build the receiver.
	write(filepath.Join(dir, "hook") + "\n        http_config: {tls_config: {ca_file: " + gone + "}}")
	if got := run("", "config", "check", file); got.code != 0 || !strings.HasPrefix(got.err, file+":6:45: warning: on this machine: ") {
		t.Error(got)
	}
}

// TestConfigCheckWarnsOfAddresses that no mail can be sent to.
func TestConfigCheckWarnsOfAddresses(t *testing.T) {
	text := "global: {smtp_smarthost: 'localhost:25', smtp_from: a@example.org}\nroute: {receiver: team}\nreceivers: [{name: team, email_configs: [{to: oncall}]}]\n"
	file := filepath.Join(folder(t, "c.yml", text), "c.yml")
	if got := run("", "config", "check", file); got.code != 0 || !strings.HasPrefix(got.err, file+":3:") || !strings.Contains(got.err, `: warning: no mail can be sent to "oncall"`) {
		t.Error(got)
	}
	if got := run("", "config", "check", file, "-o", "json"); got.code != 0 || got.err != "" || !strings.Contains(got.out, `"warnings"`) {
		t.Error(got)
	}
}

const versionJSON = `{"rev":3,"hash":"0123456789ab","active":true,"author":"ada","comment":"new team","at":"2026-11-20T08:00:00.000Z"`

func TestConfigShowAndHistory(t *testing.T) {
	n := newNode(t, map[string]answer{
		"GET /api/tocsin/v1/config":         {body: versionJSON + `,"differing_file":"/etc/a.yml","yaml":"route:\n  receiver: team\n","templates":[{"name":"team.tmpl","text":"hello"}]}`},
		"GET /api/tocsin/v1/config/2":       {code: 404, body: `{"error":"there is no version 2","hint":"look at the history"}`},
		"GET /api/tocsin/v1/config/history": {body: `{"versions":[` + versionJSON + `},{"rev":2,"hash":"ba9876543210","active":false,"at":"2026-11-19T08:00:00.000Z"}]}`},
	})
	const fileDiffers = "/etc/a.yml on the node that answered says something else: `tocsin config apply /etc/a.yml` there has the cluster run it"
	shown := n.run("config", "show")
	if golden(t, "config_show.txt", shown.out); !strings.HasPrefix(shown.err, fileDiffers) {
		t.Error(shown.err)
	}
	golden(t, "config_history.txt", n.run("config", "history", "-n", "5").out)
	if got := n.run("config", "show", "--rev", "2"); got.code != 1 || got.err != "tocsin: there is no version 2: look at the history\n" {
		t.Error(got)
	}

	dir := filepath.Join(t.TempDir(), "out")
	if got := n.run("config", "export", dir); got.code != 0 || !strings.HasPrefix(got.err, fileDiffers) {
		t.Fatal(got)
	}
	for name, want := range map[string]string{"alertmanager.yml": "route:\n  receiver: team\n", "team.tmpl": "hello"} {
		if text, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(text) != want {
			t.Errorf("exported %s: %q, %v", name, text, err)
		}
	}
	if got := n.run("config", "export", dir); got.code != 1 {
		t.Errorf("export wrote over files that were there: %+v", got)
	}
}

func TestConfigApply(t *testing.T) {
	dir := folder(t, "a.yml", goodConfig, "team.tmpl", `{{ define "x" }}y{{ end }}`)
	file := filepath.Join(dir, "a.yml")
	n := newNode(t, map[string]answer{"POST /api/tocsin/v1/config": {body: `{"rev":4,"hash":"0123456789ab","active":true}`}})
	got := n.run("config", "apply", file, "-a", "ada", "-c", "why", "--if-rev", "3")
	if got.code != 0 || got.out != "version 4 is active\n" {
		t.Fatal(got)
	}
	for _, want := range []string{`"yaml":"route:`, `"name":"team.tmpl"`, `"author":"ada"`, `"comment":"why"`, `"base_rev":3`} {
		if !strings.Contains(n.asked[0].body, want) {
			t.Errorf("sent %s, without %s", n.asked[0].body, want)
		}
	}
	if got := n.run("config", "apply", "--from-rev", "2", "-a", "ada"); got.code != 0 {
		t.Error(got)
	}
	sameJSON(t, n.asked[1].body, `{"author":"ada","from_rev":2}`)
	if got := n.run("config", "apply"); got.code != 2 {
		t.Error(got)
	}
	refusing := newNode(t, map[string]answer{"POST /api/tocsin/v1/config": {code: 422, body: `{"error":"the configuration has problems",
		"hint":"correct the problems that are listed, and try again","problems":[{"file":"alertmanager.yml","line":2,"column":3,"message":"no such receiver"},
		{"file":"team.tmpl","line":1,"message":"unclosed action"}]}`}})
	got = refusing.run("config", "apply", file)
	if got.code != 1 || !strings.Contains(got.err, "correct the problems that are listed") {
		t.Error(got)
	}
	inJSON := refusing.run("config", "apply", file, "-o", "json")
	if inJSON.code != 1 || inJSON.err != got.err {
		t.Errorf("as JSON: %+v", inJSON)
	}
	sameJSON(t, inJSON.out, `{"error":"the configuration has problems","hint":"correct the problems that are listed, and try again","problems":[`+
		`{"file":"`+file+`","line":2,"column":3,"message":"no such receiver"},{"file":"`+filepath.Join(dir, "team.tmpl")+`","line":1,"message":"unclosed action"}]}`)
	// The files have the names that the user gave, not those that the node knows.
	for _, want := range []string{file + ":2:3: no such receiver\n", filepath.Join(dir, "team.tmpl") + ":1: unclosed action\n"} {
		if !strings.Contains(got.err, want) || strings.Contains(got.err, "alertmanager.yml") {
			t.Errorf("%q is not in %s", want, got.err)
		}
	}
}
