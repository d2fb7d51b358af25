package cli_test

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

const versionJSON = `{"rev":3,"hash":"0123456789ab","active":true,"author":"ada","comment":"new team","at":"2026-11-20T08:00:00.000Z"`

func TestConfigShowAndHistory(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/config":         {body: versionJSON + `,"differing_file":"/etc/a.yml","yaml":"route:\n  receiver: team\n","templates":[{"name":"team.tmpl","text":"hello"}]}`},
		"GET /api/tocsin/v1/config/2":       {code: 404, body: `{"error":"there is no version 2","hint":"look at the history"}`},
		"GET /api/tocsin/v1/config/history": {body: `{"versions":[` + versionJSON + `},{"rev":2,"hash":"ba9876543210","active":false,"at":"2026-11-19T08:00:00.000Z"}]}`},
	})
	const fileDiffers = "Warning: /etc/a.yml on the responding node differs from this version.\nHint: on that node, run `tocsin config plan /etc/a.yml`"
	shown := n.run("config", "show")
	golden(t, "config_show.txt", shown.out)
	if !strings.HasPrefix(shown.err, fileDiffers) {
		t.Errorf("got %+v, want a warning that the node's file differs", shown.err)
	}
	golden(t, "config_history.txt", n.run("config", "history", "-n", "5").out)
	if got := n.run("config", "show", "--rev", "2"); got.code != 1 || got.err != "tocsin: there is no version 2\nHint: look at the history\n" {
		t.Errorf("got %+v, want the node's error and hint", got)
	}
}

func TestConfigExportWithoutAQuorum(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/config/export": {code: 503, body: `{"error":"no quorum"}`},
		"GET /api/tocsin/v1/raft/peers":    {code: 503},
	})
	if got := n.run("config", "export", t.TempDir()); got.code != 1 || !strings.Contains(got.err, "pass --stale") {
		t.Errorf("got %+v, want a failure that suggests --stale", got)
	}
}

func TestConfigExport(t *testing.T) {
	encode := base64.StdEncoding.EncodeToString
	const main, template = "# a comment\ntemplates: [team.tmpl]\n", "hello"
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/config": {body: versionJSON + `}`},
		"GET /api/tocsin/v1/config/export": {body: `{"rev":3,"main_file":"a.yml","main":"` + encode([]byte(main)) +
			`","templates":[{"name":"team.tmpl","content":"` + encode([]byte(template)) + `"}]}`},
	})
	dir := filepath.Join(t.TempDir(), "out")
	if got := n.run("config", "export", dir); got.code != 0 || !strings.Contains(got.out, "Exported version 3.") {
		t.Fatalf("got %+v, want success", got)
	}
	for name, want := range map[string]string{"a.yml": main, "team.tmpl": template} {
		if text, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(text) != want {
			t.Errorf("exported %s = %q, %v; want %q", name, text, err, want)
		}
	}

	if err := os.WriteFile(filepath.Join(dir, "a.yml"), []byte("# an edit\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := n.run("config", "export", dir); got.code != 0 || !strings.Contains(got.out, "The previous files are in "+dir) {
		t.Errorf("got %+v, want the location of the replaced file", got)
	}
}

func TestConfigExportSuggestsReload(t *testing.T) {
	nodeDir := t.TempDir()
	for _, c := range []struct {
		name, dir, rev string
		failed, want   bool
	}{
		{"the node's directory", nodeDir, "3", true, true},
		{"no reload has failed", nodeDir, "3", false, false},
		{"another directory", t.TempDir(), "3", true, false},
		{"an older version, which a reload would apply", nodeDir, "2", true, false},
	} {
		n := newFakeNode(t, map[string]response{
			"GET /api/tocsin/v1/config":        {body: versionJSON + `,"reload_failed":` + strconv.FormatBool(c.failed) + `}`},
			"GET /api/tocsin/v1/config/export": {body: `{"rev":` + c.rev + `,"dir":` + strconv.Quote(nodeDir) + `,"main_file":"a.yml","main":"e30="}`},
		})
		got := n.run("config", "export", c.dir, "--rev", c.rev)
		if got.code != 0 || strings.Contains(got.out, "`tocsin config reload` to end the alert AlertmanagerFailedReload") != c.want {
			t.Errorf("%s: got %+v, want success with hint = %v", c.name, got, c.want)
		}
	}
}
