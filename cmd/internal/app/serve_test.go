package app_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/app"
)

// A node that is stopped while it is starting, for example while it waits for its cluster, returns
// no error.
func TestStopWhileStarting(t *testing.T) {
	s := app.DefaultSettings()
	s.DataDir, s.ConfigFile = t.TempDir(), filepath.Join(t.TempDir(), "c.yml")
	if err := os.WriteFile(s.ConfigFile, []byte("route: {receiver: x}\nreceivers: [{name: x}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Cluster.ListenAddress, s.Raft.ListenAddress = "127.0.0.1:0", "127.0.0.1:0"
	s.Cluster.Peers = []string{"127.0.0.1:1"}
	serve := func(ctx context.Context, log *logBuffer) error {
		return app.Serve(ctx, app.Options{Settings: s, Logger: slog.New(slog.NewTextHandler(log, nil)), Overrides: app.Overrides{NoWeb: true}}, nil)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := serve(ctx, &logBuffer{}); err != nil {
		t.Errorf("stopped before the start: %v", err)
	}

	ctx, cancel = context.WithCancel(t.Context())
	defer cancel()
	var log logBuffer
	stopped := make(chan error, 1)
	began := time.Now()
	go func() { stopped <- serve(ctx, &log) }()
	for !strings.Contains(log.String(), "level=") {
		if time.Since(began) > realTimeout {
			t.Fatal("it does not start")
		}
		time.Sleep(time.Millisecond)
	}
	cancel()
	if err := <-stopped; err != nil || strings.Contains(log.String(), "level=ERROR") {
		t.Errorf("stopped while waiting: %v\n%s", err, log.String())
	}

	// Other startup errors are still returned.
	s.Cluster.TLSConfigFile = filepath.Join(t.TempDir(), "none.yml")
	if err := serve(t.Context(), &logBuffer{}); err == nil {
		t.Error("a failed start returned no error")
	}
}

// An empty --cluster.peer is ignored next to others, and never makes a new node bootstrap a
// cluster.
func TestEmptyPeers(t *testing.T) {
	dir := t.TempDir()
	start := func(log *logBuffer, peers ...string) (*app.Node, error) {
		return onLoopbackWith(t, slog.New(slog.NewTextHandler(log, nil)), func(s *app.Settings) { s.DataDir, s.Cluster.Peers = dir, peers })
	}
	if _, err := start(&logBuffer{}, "", ""); err == nil || !strings.Contains(err.Error(), "--cluster.peer is empty: set it to the HOST:PORT") {
		t.Fatalf("a new node with an empty peer: %v", err)
	}
	n, err := start(&logBuffer{})
	if err != nil {
		t.Fatal(err)
	}
	<-n.Ready()
	if err := n.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	var log logBuffer
	if n, err = start(&log, ""); err != nil {
		t.Fatalf("a member with an empty peer: %v", err)
	}
	<-n.Ready()
	if !strings.Contains(log.String(), "Ignoring empty --cluster.peer") || strings.Contains(log.String(), "Ignoring invalid peer address") {
		t.Errorf("log:\n%s", log.String())
	}
}

// A node does not bootstrap a cluster with a configuration whose files are missing. A member starts
// without them, so that it can report the problem.
func TestFirstConfigurationNeedsItsFiles(t *testing.T) {
	dir := t.TempDir()
	hook, file := filepath.Join(dir, "hook"), filepath.Join(dir, "c.yml")
	writeFile(t, file, "route: {receiver: x}\nreceivers:\n  - name: x\n    webhook_configs:\n      - url_file: "+hook+"\n")
	start := func() (*app.Node, error) {
		return onLoopback(t, func(s *app.Settings) { s.DataDir, s.ConfigFile = filepath.Join(dir, "data"), file })
	}
	_, err := start()
	if err == nil || !strings.Contains(err.Error(), "cannot be the first configuration") ||
		!strings.Contains(err.Error(), file+":5:19: read file: open "+hook) || !strings.Contains(err.Error(), "create the file on every node") {
		t.Fatalf("the node bootstraps a cluster without a file that it needs: %v", err)
	}
	writeFile(t, hook, "http://127.0.0.1:1/")
	n, err := start()
	if err != nil {
		t.Fatal(err)
	}
	awaitConfig(t, n)
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(hook); err != nil {
		t.Fatal(err)
	}
	if _, err := start(); err != nil {
		t.Errorf("a node that has a version does not start without a file: %v", err)
	}
}

// A node that waits for its cluster notifies by its own file, so it never starts with an invalid
// one.
func TestBadFileEndsTheStartWithPeers(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "c.yml")
	start := func(yaml string) (*app.Node, error) {
		writeFile(t, file, yaml)
		return onLoopback(t, func(s *app.Settings) {
			s.DataDir, s.ConfigFile, s.Cluster.Peers = filepath.Join(dir, "data"), file, []string{"127.0.0.1:1"}
		})
	}
	for range 2 {
		if _, err := start("route: {receiver: x}\n"); err == nil || !strings.Contains(err.Error(), file+":1:") {
			t.Fatalf("a bad file: %v", err)
		}
		n, err := start("route: {receiver: x}\nreceivers: [{name: x}]\n")
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
