package app_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cmd/internal/app"
	"tocsin/store"
)

// realTimeout limits every wait in the tests that use a real network.
const realTimeout = time.Minute

// singleNodeOptions returns the options of a node without clustering, on free ports.
func singleNodeOptions(t *testing.T, config string) app.Options {
	t.Helper()
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	s := app.DefaultSettings()
	s.ConfigFile = file
	s.DataDir = filepath.Join(t.TempDir(), "data")
	s.Cluster.ListenAddress = ""
	s.Web.ListenAddresses = []string{"127.0.0.1:0"}
	return app.Options{Settings: s, Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))}
}

// openNode starts a node that is closed when the test ends, and waits until it has its
// configuration.
func openNode(t *testing.T, o app.Options) *app.Node {
	t.Helper()
	registry := prometheus.NewRegistry()
	o.Registerer, o.Gatherer = registry, registry
	n, err := app.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeNode(t, n) })
	awaitConfig(t, n)
	return n
}

// awaitConfig waits for the configuration, which on a busy machine may take longer than Open waits.
func awaitConfig(t *testing.T, n *app.Node) {
	t.Helper()
	for deadline := time.Now().Add(realTimeout); ; time.Sleep(20 * time.Millisecond) {
		w := httptest.NewRecorder()
		n.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/api/v2/receivers", nil))
		if strings.Contains(w.Body.String(), `"name"`) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the node has no configuration: %s", w.Body)
		}
	}
}

func closeNode(t *testing.T, n *app.Node) {
	t.Helper()
	if err := n.Close(context.Background()); err != nil {
		t.Error(err)
	}
}

func hookConfig(url string) string {
	return fmt.Sprintf("route: {receiver: team, group_by: [alertname], group_wait: 10ms, group_interval: 100ms}\nreceivers: [{name: team, webhook_configs: [{url: %q}]}]\n", url)
}

// withoutClustering makes a node run as with --cluster.listen-address="".
func withoutClustering(n *testNode) { n.opts.Settings.Cluster.ListenAddress = "" }

// wantRestartRepeatsNothing lets a node without clustering notify about the alert A, and calls
// whileStopped with its data directory. The restarted node must notify only about a new alert.
func wantRestartRepeatsNothing(t *testing.T, whileStopped func(dataDir string)) {
	t.Helper()
	s := newScenario(newTestClusterWith(t, 1, withoutClustering))
	n := s.nodes[0]
	s.fire("A")
	time.Sleep(10 * time.Second)
	s.wantNotified("A", "firing", 1, 1)

	s.stopPods(n)
	whileStopped(n.opts.Settings.DataDir)
	s.start(n)
	s.fire("A")
	s.fire("B")
	time.Sleep(2 * time.Minute) // several group intervals
	s.wantNotified("A", "firing", 1, 1)
	s.wantNotified("B", "firing", 1, 1)
}

// I11: a restart repeats no settled notification.
func TestOneNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { wantRestartRepeatsNothing(t, func(string) {}) })
}

func postOne(t *testing.T, n *app.Node, name string) {
	t.Helper()
	resp, err := http.Post("http://"+n.WebAddress()+"/api/v2/alerts", "application/json", strings.NewReader(`[{"labels":{"alertname":"`+name+`"}}]`))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("POST alerts: %s", resp.Status)
	}
}

func TestDataDirIsPrivate(t *testing.T) {
	o := singleNodeOptions(t, hookConfig("http://127.0.0.1:1"))
	if err := os.MkdirAll(o.Settings.DataDir, 0o700); err != nil {
		t.Fatal(err)
	}
	nflog := filepath.Join(o.Settings.DataDir, "nflog") // left by an Alertmanager
	if err := os.WriteFile(nflog, []byte("old"), 0o644); err != nil {
		t.Fatal(err)
	}
	openNode(t, o)
	err := filepath.WalkDir(o.Settings.DataDir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == nflog {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the running node has renamed a temporary file
		}
		if err == nil && info.Mode().Perm()&0o077 != 0 && d.Name() != "snapshots" { // inside the raft directory, which is private
			t.Errorf("%s has mode %v, want no access for group and others", path, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(nflog); err != nil || string(b) != "old" {
		t.Errorf("Alertmanager's file contains %q (error: %v), want it unchanged", b, err)
	}
}

func TestPortInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	taken := l.Addr().String()
	for flag, set := range map[string]func(*app.Settings){
		"--web.listen-address":     func(s *app.Settings) { s.Web.ListenAddresses = []string{taken} },
		"--cluster.listen-address": func(s *app.Settings) { s.Cluster.ListenAddress = taken },
	} {
		o := singleNodeOptions(t, hookConfig("http://127.0.0.1:1"))
		set(&o.Settings)
		n, err := app.Open(t.Context(), o)
		if err == nil {
			closeNode(t, n)
		}
		if err == nil || !strings.Contains(err.Error(), flag) || !strings.Contains(err.Error(), taken) {
			t.Errorf("Open with the address of %s in use = %v, want an error that names the flag and the address", flag, err)
		}
	}
}

func TestBadFirstConfiguration(t *testing.T) {
	o := singleNodeOptions(t, "route:\n  receiver: nobody\n  group_wait: soon\nreceivers:\n- nam: team\n")
	_, err := app.Open(t.Context(), o)
	for _, place := range []string{":3:", ":5:"} {
		if err == nil || !strings.Contains(err.Error(), o.Settings.ConfigFile+place) {
			t.Errorf("want an error that names the position %s, got %v", place, err)
		}
	}
	// The failed Open has left nothing locked, so a second one succeeds.
	if err := os.WriteFile(o.Settings.ConfigFile, []byte(hookConfig("http://127.0.0.1:1")), 0o600); err != nil {
		t.Fatal(err)
	}
	openNode(t, o)
}

// The Raft log restores the ledger.
func TestDamagedFilesAreSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var damaged []string
		wantRestartRepeatsNothing(t, func(dataDir string) {
			for _, file := range []string{"state.db", "local.db", "alerts.wal"} {
				path := filepath.Join(dataDir, file)
				writeFile(t, path, "not a database")
				damaged = append(damaged, path)
			}
		})
		for _, path := range damaged {
			if aside, err := filepath.Glob(path + "*"); err != nil || len(aside) < 2 {
				t.Errorf("%s was not set aside: %v, %v", path, aside, err)
			}
		}
	})
}

func TestDamagedRecordIsRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wantRestartRepeatsNothing(t, func(dataDir string) {
			const key = `{}:{alertname="A"}`
			path := filepath.Join(dataDir, "state.db")
			before, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			const cborText = 0x60 // the text's length is added to it
			after := bytes.ReplaceAll(before, append([]byte{cborText + byte(len(key))}, key...), append([]byte{cborText + byte(len(key)) + 1}, key...))
			if err := os.WriteFile(path, after, 0o600); err != nil || bytes.Equal(before, after) {
				t.Fatalf("damaging the ledger entry changed nothing: %v", err)
			}
		})
	})
}

func TestMetricsAndSilenceLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		tc := newTestClusterWith(t, 1, func(n *testNode) {
			withoutClustering(n)
			registry := prometheus.NewRegistry()
			n.opts.Registerer = registry
			n.opts.Gatherer = registry
			n.opts.Settings.Silences.Log = true
			n.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
		})
		n := tc.nodes[0]
		n.AwaitConfig(t.Context())
		n.mustDo(t, http.MethodPost, "/api/v2/silences", silenceJSON())
		synctest.Wait()
		text := n.mustDo(t, http.MethodGet, "/metrics", "")
		for _, want := range []string{
			`alertmanager_silences{state="active"} 1`, `alertmanager_silences{state="pending"} 0`, `alertmanager_config_last_reload_successful 1`,
			`tocsin_config_file_differs 0`, `tocsin_config_rev 1`, `alertmanager_receivers 1`, `alertmanager_integrations 1`,
		} {
			if !strings.Contains(text, "\n"+want+"\n") {
				t.Errorf("metrics lack %s", want)
			}
		}
		if !strings.Contains(log.String(), `msg="Silence set"`) {
			t.Errorf("log with --log.silences lacks the silence:\n%s", log.String())
		}
	})
}

func TestDataDirInUse(t *testing.T) {
	o := singleNodeOptions(t, hookConfig("http://127.0.0.1:1"))
	openNode(t, o)
	n, err := app.Open(t.Context(), o)
	if err == nil {
		closeNode(t, n)
	}
	if !errors.Is(err, store.ErrLocked) || !strings.Contains(err.Error(), "--storage.path") {
		t.Errorf("Open of a second node on the same directory = %v, want ErrLocked that names --storage.path", err)
	}
}
