package app_test

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/app"
)

// A member starts without its certificates, reports that, and recovers when they are restored. A
// new node does not start.
func TestOwnCertificatesThatAreMissing(t *testing.T) {
	own := ownPKI(t)
	text, err := os.ReadFile(own)
	if err != nil {
		t.Fatal(err)
	}
	path, folder := strings.Replace(own, "tls.yml", "tls-b.yml", 1), t.TempDir()
	put := func() {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a, err := onLoopback(t, func(s *app.Settings) { s.Cluster.TLSConfigFile = own })
	if err != nil {
		t.Fatal(err)
	}
	<-a.Ready()
	var log lines
	start := func() (*app.Node, error) {
		return onLoopbackWith(t, slog.New(slog.NewTextHandler(&log, nil)), func(s *app.Settings) {
			s.DataDir, s.Cluster.TLSConfigFile, s.Cluster.Peers = folder, path, []string{a.GossipAddress()}
		})
	}
	if _, err := start(); err == nil || !strings.Contains(err.Error(), "no such file") || !strings.Contains(err.Error(), "tls-b.yml") || !strings.Contains(err.Error(), "put the file in place") {
		t.Fatalf("a new node without the file: %v", err)
	}
	put()
	b, err := start()
	if err != nil {
		t.Fatal(err)
	}
	<-b.Ready()
	if err := b.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if b, err = start(); err != nil {
		t.Fatalf("a member does not start without the file: %v", err)
	}
	told := b.Examine(t.Context())
	if len(told) == 0 || told[0].Facts == nil || !strings.Contains(told[0].Facts.TLSProblem, "tls-b.yml") || told[0].Facts.Cluster.Quorum.Held {
		t.Errorf("Examine() = %+v", told)
	}
	if !strings.Contains(log.String(), "Failed to load --cluster.tls-config") {
		t.Errorf("nothing in the log:\n%s", log.String())
	}
	if status := statusOf(t, b); !strings.Contains(status, "tls-b.yml") {
		t.Errorf("its status is %s", status)
	}
	put()
	for end := time.Now().Add(patience); !b.Cluster().Status().Cluster.Quorum.Held; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the file is back, and the node is %+v", b.Cluster().Status())
		}
	}
}

// TestStatusNeedsNoDisk checks I15. Opening a pipe without a writer blocks like a file on a hung
// disk.
func TestStatusNeedsNoDisk(t *testing.T) {
	own := ownPKI(t)
	n, err := onLoopback(t, func(s *app.Settings) { s.Cluster.TLSConfigFile = own })
	if err != nil {
		t.Fatal(err)
	}
	<-n.Ready()
	if err := os.Remove(own); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(own, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // unblock the reader
		if f, err := os.OpenFile(own, os.O_RDWR, 0); err == nil {
			_ = f.Close()
		}
	})
	answered := make(chan string, 1)
	go func() { answered <- statusOf(t, n) }()
	select {
	case status := <-answered:
		if !strings.Contains(status, `"held":true`) || strings.Contains(status, "warnings") {
			t.Errorf("the status is %s", status)
		}
	case <-time.After(patience):
		t.Error("the status waits for the disk")
	}
}

func statusOf(t *testing.T, n *app.Node) string {
	t.Helper()
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/api/tocsin/v1/status", nil))
	return w.Body.String()
}
