package app_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cmd/internal/app"
	"tocsin/fsm/model"
)

// shadowed is an instance of Alertmanager whose state the test sets.
type shadowed struct {
	mu            sync.Mutex
	down          bool
	isTocsin      bool
	silences      string
	started, sent int
}

func (a *shadowed) set(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

func (a *shadowed) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.down:
		w.WriteHeader(http.StatusBadGateway)
	case r.URL.Path == "/metrics" && a.isTocsin:
		fmt.Fprint(w, "alertmanager_config_hash 1\ntocsin_build_info 1\n")
	case r.URL.Path == "/metrics":
		fmt.Fprintf(w, `alertmanager_config_hash 1
# TYPE process_start_time_seconds gauge
process_start_time_seconds %d
# TYPE alertmanager_notification_requests_total counter
alertmanager_notification_requests_total{integration="webhook"} %d
`, a.started, a.sent)
	default:
		fmt.Fprint(w, "["+a.silences+"]")
	}
}

func TestShadowFollowsSeveralInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 1, func(n *testNode) { n.opts.Settings.Shadow = []string{"http://10.0.0.50:80,http://10.0.0.51:80/"} })
		n, first, second := tc.nodes[0], &shadowed{sent: 10}, &shadowed{sent: 20}
		for ip, a := range map[string]*shadowed{"10.0.0.50": first, "10.0.0.51": second} {
			l, err := tc.net.Host(ip).Listen(80)
			if err != nil {
				t.Fatal(err)
			}
			server := &http.Server{Handler: a}
			go server.Serve(l)
			t.Cleanup(func() { server.Close() })
		}
		silence := func(comment string) string {
			return fmt.Sprintf(`{"id":"s1","updatedAt":%q,"comment":%q,"createdBy":"ann","startsAt":"2000-01-01T00:00:00Z","endsAt":"2100-01-01T00:00:00Z",
				"matchers":[{"name":"a","value":"b"}]}`, time.Now().Format(time.RFC3339), comment)
		}
		// check waits for the next poll. comment is that of the active silence, or empty for none.
		check := func(step, comment string, warnings int, counts ...model.ShadowCount) {
			t.Helper()
			time.Sleep(6 * time.Second)
			var got string
			if s, ok := n.Machine().View().Silence("s1"); ok && s.State(model.MillisOf(time.Now())) == model.SilenceActive {
				got = s.Comment
			}
			var status model.Status
			if err := json.Unmarshal(n.do(http.MethodGet, "/api/tocsin/v1/status", "").Body.Bytes(), &status); err != nil {
				t.Fatal(err)
			}
			if got != comment || len(status.Node.Warnings) != warnings || !slices.Equal(status.Node.Shadow.Counts, counts) {
				t.Fatalf("%s: got the silence %q, the warnings %q and the counts %v; want %q, %d and %v",
					step, got, status.Node.Warnings, status.Node.Shadow.Counts, comment, warnings, counts)
			}
		}
		sent := func(n uint64) model.ShadowCount {
			return model.ShadowCount{Integration: "webhook", AlertmanagerSent: n}
		}

		old := silence("old")
		first.set(func() { first.silences = old })
		check("one instance has a silence", "old", 0)

		first.set(func() { first.silences, first.sent = silence("new"), 11 })
		second.set(func() { second.silences, second.sent = old, 22 })
		check("the instances disagree", "new", 0, sent(3))

		first.set(func() { first.down = true })
		check("only the outdated instance responds", "new", 1, sent(3))

		second.set(func() { second.silences, second.started, second.sent = "", 100, 25 })
		check("it restarts empty, and overtakes its old count", "new", 1, sent(28))

		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		second.set(func() { second.sent++ })
		tc.start(n)
		check("the shadow restarts", "new", 1, sent(29))

		kept := first.silences
		first.set(func() { first.down, first.silences = false, "" })
		check("no instance has the silence", "", 0, sent(29))

		first.set(func() { first.silences = kept })
		check("the silence is back", "new", 0, sent(29))

		second.set(func() { second.isTocsin = true })
		check("an instance is a Tocsin node", "new", 1, sent(29))
	})
}

func TestShadowFlagErrorsHidePasswords(t *testing.T) {
	for _, value := range []string{"", "am:9093", "ftp://me:hush@am", "http://me:hush,x@am", "http://me:1/hush@am", "http://me:hush@am,http://am/"} {
		s := app.DefaultSettings()
		s.Shadow = []string{value}
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), "--shadow") || strings.Contains(err.Error(), "hush") {
			t.Errorf("--shadow=%s: got %v, want an error without the password", value, err)
		}
	}
}

func TestShadowRefusesAlertmanagersDirectory(t *testing.T) {
	s := app.DefaultSettings()
	s.Shadow, s.DataDir = []string{"http://am:9093"}, t.TempDir()
	if err := os.WriteFile(filepath.Join(s.DataDir, "nflog"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := app.Open(t.Context(), app.Options{Settings: s}); err == nil || !strings.Contains(err.Error(), "has Alertmanager's data") {
		t.Errorf("got %v, want a refusal", err)
	}
	if files, err := os.ReadDir(s.DataDir); err != nil || len(files) != 1 {
		t.Errorf("the directory has %v, %v; want only nflog", files, err)
	}
}
