package app_test

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOpeningTheAPIMustBeExplicit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const want = "This change opens the API: anonymous requests get the role operator instead of none"
		const omitted = "access.anonymous is not set"
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { log.Close() })
		tc := newTestClusterWith(t, 1, func(n *testNode) {
			withAccessBlock(t)(n)
			n.opts.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		n := tc.nodes[0]
		waitFor(t, time.Minute, "the cluster has a configuration", func() bool { return n.Machine().View().Config() != nil })
		synctest.Wait() // until the node has loaded it
		if w := n.do(http.MethodPost, "/api/tocsin/v1/config/plan", `{"tocsin":""}`); !strings.Contains(w.Body.String(), want) || !strings.Contains(w.Body.String(), omitted) {
			t.Errorf("plan = %d %s, want %q and %q", w.Code, w.Body, want, omitted)
		}
		if w := n.applyExtensions(""); w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), omitted) {
			t.Errorf("apply = %d %s, want 422 with %q", w.Code, w.Body, omitted)
		}
		if err := os.WriteFile(filepath.Join(filepath.Dir(n.opts.Settings.ConfigFile), "tocsin.yml"), []byte("access: {anonymous: operator}"), 0o600); err != nil {
			t.Fatal(err)
		}
		if w := n.do(http.MethodPost, "/-/reload", ""); w.Code != http.StatusOK {
			t.Fatalf("reload = %d %s, want 200", w.Code, w.Body)
		}
		if text, err := os.ReadFile(log.Name()); err != nil || strings.Count(string(text), "This change") != 1 || !strings.Contains(string(text), want) {
			t.Errorf("got error %v, want a log with the one effect %q:\n%s", err, want, text)
		}
		if got := n.do(http.MethodGet, "/api/tocsin/v1/config/diff", "").Body.String(); !strings.Contains(got, want) || !strings.Contains(got, `"tocsin.yml: access.tokens`) {
			t.Errorf("diff = %s, want the removed key and %q", got, want)
		}
		if w := n.do(http.MethodPost, "/api/tocsin/v1/config", `{"from_rev":1}`); w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), "--change-access") {
			t.Errorf("rollback = %d %s, want 422 with the flag's name", w.Code, w.Body)
		}
		if got := n.do(http.MethodPost, "/api/tocsin/v1/config", `{"from_rev":1,"change_access":true}`).Body.String(); !strings.Contains(got, "This change rejects the alerts") {
			t.Errorf("apply = %s, want a warning about rejected alerts", got)
		}
	})
}
