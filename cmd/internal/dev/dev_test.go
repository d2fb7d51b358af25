package dev_test

import (
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/cli"
	"tocsin/cmd/internal/dev"
)

// screen collects the demo's output.
type screen struct {
	mu    sync.Mutex
	text  strings.Builder // guarded by mu
	wrote chan struct{}
}

func (s *screen) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.wrote <- struct{}{}:
	default:
	}
	return s.text.Write(b)
}

func (s *screen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// waitFor waits until the output matches pattern, and returns the submatches.
func (s *screen) waitFor(t *testing.T, pattern string) []string {
	t.Helper()
	re := regexp.MustCompile(pattern)
	for timeout := time.After(2 * time.Minute); ; {
		if m := re.FindStringSubmatch(s.String()); m != nil {
			return m
		}
		select {
		case <-s.wrote:
		case <-timeout:
			t.Fatalf("timed out waiting for output that matches %s\n%s", pattern, s)
		}
	}
}

// TestMain lets the test binary act as tocsin.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		os.Exit(cli.Main(os.Args[1:], cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}))
	}
	os.Exit(m.Run())
}

func TestDemo(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	out := &screen{wrote: make(chan struct{}, 1)}
	keys, keyboard := io.Pipe()
	defer keyboard.Close()
	done := make(chan error, 1)
	go func() {
		done <- dev.Run(ctx, dev.Options{Program: "tocsin", LogLevel: "error", Keys: keys, Terminal: out, Out: out, Err: io.Discard})
	}()

	node3 := out.waitFor(t, `node3 .* (http://127\.0\.0\.1:\d+)/\n`)[1]
	out.waitFor(t, `(?s)export TOCSIN_ADDRESS=\S+,\S+,\S+ *\n.*tocsin why .*tocsin ack .*q quit`)
	out.waitFor(t, `Warning: Filesystem is predicted .*\n +.*logs2.*\n +node[123] notified team\.`)
	out.waitFor(t, `Critical: Filesystem has less .*\n +db1 .*\n +node[123] notified (ann|bob)\.`)
	runReadmeCommands(t, out)
	if _, err := io.WriteString(keyboard, "1"); err != nil {
		t.Fatal(err)
	}
	out.waitFor(t, `Killed node1. Press i: node2 or node3`)
	if _, err := io.WriteString(keyboard, "hi"); err != nil {
		t.Fatal(err)
	}
	out.waitFor(t, `(?s)  export TOCSIN_ADDRESS=.*tocsin alert query.*tocsin report`)
	if got := runInShell(t, out, "tocsin oncall"); !strings.Contains(got, "bob") {
		t.Errorf("the rotation is not listed:\n%s", got)
	}
	resp, err := http.Post(node3+"/api/v2/alerts", "application/json", strings.NewReader(`[{"labels":{"alertname":"Other","instance":"db1"}}]`))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	out.waitFor(t, `Alert: Other\n +db1\n +node[23] notified team\.\n[^\n]*export DEMO`)
	out.waitFor(t, `Critical: .*\n +replica1 .*\n +node[23] notified (ann|bob)\.`)
	if _, err := io.WriteString(keyboard, "1"); err != nil {
		t.Fatal(err)
	}
	out.waitFor(t, `Restarting node1`)
	resp, err = http.Get(node3 + "/api/tocsin/v1/status")
	if err != nil {
		t.Fatal(err)
	}
	status, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	if err != nil || resp.StatusCode != http.StatusOK || strings.Contains(string(status), `"warnings":["`) {
		t.Errorf("the demo cluster has warnings: %v\n%s", err, status)
	}

	resp, err = http.Get(node3 + "/history")
	if err != nil {
		t.Fatal(err)
	}
	page, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	if err != nil || !strings.Contains(string(page), "Last hour") {
		t.Errorf("History does not open on the last hour: %v\n%s", err, page)
	}

	if _, err := io.WriteString(keyboard, "q"); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
	entries, err := os.ReadDir(temp)
	if err != nil || len(entries) > 0 {
		t.Errorf("temporary directory holds %v, %v; want it empty", entries, err)
	}
}

// startCommand runs `tocsin dev` in a new process until the test ends.
func startCommand(t *testing.T, stdout io.Writer) {
	t.Helper()
	t.Setenv("TMPDIR", t.TempDir())
	cmd := exec.CommandContext(t.Context(), os.Args[0], "dev")
	cmd.Stdout = stdout
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the error is the cancellation
}

func TestNoKeysWithoutTerminal(t *testing.T) {
	out := &screen{wrote: make(chan struct{}, 1)}
	startCommand(t, out)
	// Stopping during the first post would leave unused connections, for which a node waits 5 s.
	out.waitFor(t, `(?s)Simulating an incident.* notified `)
	if got := out.String(); strings.Contains(got, "quit") || strings.Contains(got, "\x1b") {
		t.Errorf("the output has keys or control sequences:\n%q", got)
	}
}
