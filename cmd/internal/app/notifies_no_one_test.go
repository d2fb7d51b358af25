package app_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/httpapi/doctor"
)

// The image's own file applies if the user's is mounted at the wrong path.
func TestNodeSaysThatNoOneIsNotified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		file := filepath.Join(dir, "alertmanager.yml")
		writeFile(t, file, "route: {receiver: nobody}\nreceivers: [{name: nobody}]\n")
		log, err := os.Create(filepath.Join(dir, "log"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { log.Close() })
		tc := newTestClusterWith(t, 1, func(n *testNode) {
			n.opts.Settings.ConfigFile, n.opts.Logger = file, slog.New(slog.NewTextHandler(log, nil))
		})
		tc.awaitOneCluster(tc.nodes...)
		n := tc.nodes[0]
		wantWarning := func(want bool) {
			t.Helper()
			logged, _ := os.ReadFile(log.Name())
			for where, text := range map[string]string{
				"the status": n.statusText(),
				"doctor":     fmt.Sprint(findings(doctor.Diagnose(n.Examine(t.Context())), doctor.CheckReceivers)),
				"the log":    string(logged),
			} {
				if got := strings.Contains(text, "so no one is notified"); got != want {
					t.Errorf("%s warns = %t, want %t: %s", where, got, want, text)
				}
			}
		}
		wantWarning(true)

		if err := log.Truncate(0); err != nil {
			t.Fatal(err)
		}
		writeFile(t, file, testConfig)
		if w := n.do(http.MethodPost, "/-/reload", ""); w.Code != http.StatusOK {
			t.Fatalf("the reload responded %d: %s", w.Code, w.Body)
		}
		time.Sleep(time.Minute) // doctor's facts are cached
		wantWarning(false)
	})
}
