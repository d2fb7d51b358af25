package cli_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"tocsin/cmd/internal/install"
)

// unitReloadArgs returns the arguments of the unit file's ExecReload command.
func unitReloadArgs(t *testing.T) []string {
	t.Helper()
	l := install.LocalLayout()
	files := install.Files(l, nil, nil)
	unit := files[slices.IndexFunc(files, func(f install.File) bool { return f.Path == l.UnitPath() })]
	for line := range strings.Lines(string(unit.Text)) {
		if args, ok := strings.CutPrefix(line, "ExecReload="+l.Binary+" "); ok {
			return strings.Fields(args)
		}
	}
	t.Fatal("the unit's ExecReload does not run the tocsin binary")
	return nil
}

func TestConfigReloadFromUnitFile(t *testing.T) {
	args := unitReloadArgs(t)
	for _, c := range []struct {
		response response
		code     int
		want     string
	}{
		{response{}, 0, "the active configuration matches the node's file\n"},
		{response{body: "/etc/a.yml was left out\n/etc/tocsin.yml is waiting\n"}, 0, "/etc/a.yml was left out\n/etc/tocsin.yml is waiting\n"},
		{response{body: "Warning: a.tmpl went back\n"}, 0, "the active configuration matches the node's file\nWarning: a.tmpl went back\n"},
		{response{code: 500, body: "failed to reload config: /etc/a.yml:3:5: no such receiver\n"}, 1, "tocsin: /etc/a.yml:3:5: no such receiver\n"},
		{response{code: 409, body: "failed to reload config: /etc/a.yml was not applied\n"}, 1, "tocsin: /etc/a.yml was not applied\n"},
	} {
		n := newFakeNode(t, map[string]response{"POST /-/reload": c.response, "GET /api/tocsin/v1/config/history": {code: 401}})
		if got := n.run(args...); got.code != c.code || got.out+got.err != c.want {
			t.Errorf("got %+v, want exit code %d and output %q", got, c.code, c.want)
		}
	}
}

func TestConfigReloadNamesTheVersion(t *testing.T) {
	var rev atomic.Uint64
	rev.Store(3)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			rev.Store(4)
			return
		}
		fmt.Fprintf(w, `{"versions":[{"rev":%d}],"access_warnings":["This change opens the API"]}`, rev.Load())
	}))
	defer node.Close()
	for _, want := range []string{"version 4 is active and matches the node's file\n", "nothing to change: version 4 matches the node's file\n"} {
		if got := run("", "config", "reload", "--address", node.URL); got.code != 0 || got.out != want ||
			strings.HasPrefix(want, "version") != (got.err == "Warning: This change opens the API.\nTo undo: tocsin config rollback 3 --change-access\n") {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}
