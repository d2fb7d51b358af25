package cli_test

import (
	"bytes"
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/cli"
)

func TestConfigApply(t *testing.T) {
	dir := writeFiles(t, "a.yml", goodConfig, "team.tmpl", `{{ define "x" }}y{{ end }}`)
	file := filepath.Join(dir, "a.yml")
	n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/config": {body: `{"rev":4,"hash":"0123456789ab","active":true}`}})
	got := n.run("config", "apply", file, "-a", "ada", "-c", "why", "--if-version", "3")
	if got.code != 0 || got.out != "version 4 is active\n" {
		t.Fatalf("got %+v, want version 4 to be active", got)
	}
	for _, want := range []string{`"yaml":"route:`, `"name":"team.tmpl"`, `"author":"ada"`, `"comment":"why"`, `"base_rev":3`} {
		if !strings.Contains(n.requests[0].body, want) {
			t.Errorf("sent %s, without %s", n.requests[0].body, want)
		}
	}
	if got := n.run("config", "apply"); got.code != 2 {
		t.Errorf("got %+v, want a usage error", got)
	}
	refusing := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/config": {code: 422, body: `{"error":"the configuration has problems",
		"hint":"fix the listed problems and try again","problems":[{"file":"alertmanager.yml","line":2,"column":3,"message":"no such receiver"},
		{"file":"team.tmpl","line":1,"message":"unclosed action"}]}`}})
	got = refusing.run("config", "apply", file)
	if got.code != 1 || !strings.Contains(got.err, "fix the listed problems") {
		t.Errorf("got %+v, want failure with the node's hint", got)
	}
	inJSON := refusing.run("config", "apply", file, "-o", "json")
	if inJSON.code != 1 || inJSON.err != got.err {
		t.Errorf("as JSON: got %+v, want the same exit code and stderr as for a table", inJSON)
	}
	assertJSON(t, inJSON.out, `{"error":"the configuration has problems","hint":"fix the listed problems and try again","problems":[`+
		`{"file":"`+file+`","line":2,"column":3,"message":"no such receiver"},{"file":"`+filepath.Join(dir, "team.tmpl")+`","line":1,"message":"unclosed action"}]}`)
	// Problems use the paths that the user passed, not the node's file names.
	for _, want := range []string{file + ":2:3: no such receiver\n", filepath.Join(dir, "team.tmpl") + ":1: unclosed action\n"} {
		if !strings.Contains(got.err, want) || strings.Contains(got.err, "alertmanager.yml") {
			t.Errorf("%q is not in %s", want, got.err)
		}
	}
}

func TestConfigRollback(t *testing.T) {
	const warning = "configuration files were not changed"
	n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/config": {body: `{"rev":5,"hash":"0123456789ab","active":true}`}})
	n.responses["GET /api/tocsin/v1/config/3"] = response{body: `{"hash":"0123456789ab"}`}
	if got := n.run("config", "rollback", "3", "-a", "ada", "--if-version", "4"); got.code != 0 || got.out != "version 5 is active\n" || !strings.Contains(got.err, warning) {
		t.Errorf("got %+v, want version 5 to be active, and the rollback warning", got)
	}
	assertJSON(t, n.requests[0].body, `{"author":"ada","comment":"rollback to version 3","from_rev":3,"base_rev":4}`)
	n.run("config", "rollback", "3", "-a", "ada", "-m", "it paged everybody", "--change-access")
	assertJSON(t, n.requests[2].body, `{"author":"ada","comment":"it paged everybody","from_rev":3,"change_access":true}`)
	for _, bad := range [][]string{{"config", "rollback"}, {"config", "rollback", "0"}, {"config", "rollback", "x"}, {"config", "show", "x"}, {"config", "diff", "1", "2", "3"}} {
		if got := n.run(bad...); got.code != 2 {
			t.Errorf("%v: got %+v, want a usage error", bad, got)
		}
	}
}

func TestRollbackNamesKeptTeams(t *testing.T) {
	const undo = "tocsin config export --rev 3 version-3 && tocsin config apply version-3"
	for _, applied := range []string{`{"rev":5,"hash":"aa"}`, `{"rev":4,"hash":"aa","unchanged":true}`} {
		for target, differs := range map[string]bool{`{"hash":"aa"}`: false, `{"hash":"bb"}`: true} {
			n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/config": {body: applied}, "GET /api/tocsin/v1/config/3": {body: target}})
			if got := n.run("config", "rollback", "3"); got.code != 0 || strings.Contains(got.err, undo) != differs {
				t.Errorf("%s after a rollback to %s: got %+v, want a warning only if the hashes differ", applied, target, got)
			}
		}
	}
}

func TestConfigApplyUnchanged(t *testing.T) {
	n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/config": {body: `{"rev":4,"hash":"0123456789ab","active":true,"unchanged":true}`}})
	n.responses["GET /api/tocsin/v1/config/3"] = response{body: `{"hash":"0123456789ab"}`}
	file := filepath.Join(writeFiles(t, "a.yml", routedConfig), "a.yml")
	for _, args := range [][]string{{"config", "apply", file}, {"config", "rollback", "3"}} {
		if got := n.run(args...); got.code != 0 || got.out != "nothing to change: version 4 is identical\n" || got.err != "" {
			t.Errorf("%v: got %+v, want nothing to change, and no warning", args, got)
		}
	}
}

// notifyingBuffer calls a function after each write.
type notifyingBuffer struct {
	bytes.Buffer
	call func()
}

func (w *notifyingBuffer) Write(b []byte) (int, error) {
	defer w.call()
	return w.Buffer.Write(b)
}

// The node does not respond until the progress message has been printed.
func TestConfigApplyShowsProgress(t *testing.T) {
	printed, markPrinted := context.WithTimeout(t.Context(), time.Minute)
	defer markPrinted()
	n := newFakeNode(t, nil)
	n.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		<-printed.Done()
		w.Write([]byte(`{"rev":4}`))
	})
	var out bytes.Buffer
	errs := notifyingBuffer{call: markPrinted}
	code := cli.Main([]string{"config", "rollback", "3", "--address", n.URL}, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs})
	if code != 0 || out.String() != "version 4 is active\n" || !strings.HasPrefix(errs.String(), "validating the configuration on all nodes (1 s)\n") {
		t.Errorf("got exit code %d, stdout %q, stderr %q; want success after a progress message", code, out.String(), errs.String())
	}
}

func TestConfigApplyPrintsEffects(t *testing.T) {
	n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/config": {
		body: `{"rev":4,"removed":["tocsin.yml: receivers.oncall.escalate","tocsin.yml: access.anonymous"],"access_warnings":["This change opens the API"]}`,
	}})
	const want = "Removed:\n  tocsin.yml: receivers.oncall.escalate\n  tocsin.yml: access.anonymous\nWarning: This change opens the API.\nTo undo: tocsin config rollback 3 --change-access\n"
	if got := n.run("config", "apply", filepath.Join(writeFiles(t, "tocsin.yml", ""), "tocsin.yml")); got.code != 0 || got.err != want {
		t.Errorf("got %+v, want %q", got, want)
	}
}

func TestApplyPrintsWhatItOverwrites(t *testing.T) {
	n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/config": {body: `{"rev":4,"changed":[{"file":"a.tmpl"},
		{"file":"teams/db.yml","parts":["receivers[p]","route"],"overwrites":{"rev":2,"author":"ann","comment":"new URL"}}]}`}})
	got := n.run("config", "apply", filepath.Join(writeFiles(t, "a.yml", goodConfig), "a.yml"))
	if want := "Changed:\n  a.tmpl\n  teams/db.yml: receivers[p], route; overwrites version 2 by ann, \"new URL\"\n"; got.err != want {
		t.Errorf("got %+v, want %q", got, want)
	}
}
