package app_test

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"tocsin/cmd/internal/app"
)

// fakeSystemd records sd_notify messages.
type fakeSystemd struct {
	t        *testing.T
	messages chan string
}

func newFakeSystemd(t *testing.T) *fakeSystemd {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	s := &fakeSystemd{t: t, messages: make(chan string, 1000)}
	read := make(chan struct{})
	go func() {
		defer close(read)
		buf := make([]byte, 4096)
		for {
			n, err := conn.Read(buf)
			if err != nil {
				return // the test is over
			}
			s.messages <- string(buf[:n])
		}
	}()
	t.Cleanup(func() { conn.Close(); <-read })
	t.Setenv("NOTIFY_SOCKET", path)
	return s
}

// await waits for a message that contains all words, and returns the messages up to it.
func (s *fakeSystemd) await(words ...string) (messages []string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), realTimeout)
	defer cancel()
	for {
		select {
		case m := <-s.messages:
			messages = append(messages, m)
			if containsAll(m, words) {
				return messages
			}
		case <-ctx.Done():
			s.t.Fatalf("no message with %q; got %q", words, messages)
		}
	}
}

func containsAll(text string, words []string) bool {
	for _, w := range words {
		if !strings.Contains(text, w) {
			return false
		}
	}
	return true
}

// serve runs a node as the server command does.
func serve(t *testing.T, o app.Options) (reload chan<- os.Signal, stop func()) {
	t.Helper()
	signals := make(chan os.Signal)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- app.Serve(ctx, o, signals) }()
	stop = func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Serve = %v, want nil", err)
		}
	}
	return signals, stop
}

func TestSystemdNotifications(t *testing.T) {
	sd := newFakeSystemd(t)
	t.Setenv("WATCHDOG_PID", strconv.Itoa(os.Getpid()))
	t.Setenv("WATCHDOG_USEC", "300000")
	reload, stop := serve(t, singleNodeOptions(t, hookConfig("http://127.0.0.1:1")))

	// On a busy machine, this status may come after READY.
	if messages := sd.await("STATUS=serving as a single node"); !strings.Contains(strings.Join(messages, "\n"), "READY=1") {
		t.Errorf("messages = %q, want READY=1 among them", messages)
	}
	sd.await("WATCHDOG=1")
	sd.await("WATCHDOG=1")
	reload <- os.Interrupt
	sd.await("RELOADING=1\nMONOTONIC_USEC=", "\nSTATUS=reloading")
	sd.await("READY=1")
	stop()
	for _, m := range sd.await("STOPPING=1") {
		if strings.Contains(m, "READY") {
			t.Errorf("got %q while stopping, want no further READY", m)
		}
	}
}

// unreachableListener reports an address that refuses connections.
type unreachableListener struct{ net.Listener }

func (unreachableListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// A firewall may admit only Prometheus to the node's port.
func TestWatchdogNeedsNoConnection(t *testing.T) {
	sd := newFakeSystemd(t)
	t.Setenv("WATCHDOG_PID", strconv.Itoa(os.Getpid()))
	t.Setenv("WATCHDOG_USEC", "300000")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	o := singleNodeOptions(t, hookConfig("http://127.0.0.1:1"))
	o.Overrides.Listeners = []net.Listener{unreachableListener{l}}
	_, stop := serve(t, o)
	defer stop()
	sd.await("WATCHDOG=1")
}

func TestSystemdStatusWhileWaiting(t *testing.T) {
	sd := newFakeSystemd(t)
	o := singleNodeOptions(t, hookConfig("http://127.0.0.1:1"))
	o.Settings.Cluster.ListenAddress = "127.0.0.1:0"
	o.Settings.Cluster.Peers = []string{"127.0.0.1:1"}
	_, stop := serve(t, o)
	defer stop()
	sd.await("READY=1", "STATUS=waiting for ")
}

func TestSystemdStatusAfterFailedReload(t *testing.T) {
	sd := newFakeSystemd(t)
	o := singleNodeOptions(t, hookConfig("http://127.0.0.1:1"))
	reload, stop := serve(t, o)
	defer stop()
	sd.await("READY=1")
	if err := os.WriteFile(o.Settings.ConfigFile, []byte("route: {receiver: nobody}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	reload <- os.Interrupt
	sd.await("READY=1", "STATUS=the configuration file was not applied")
}

// The signal is logged before the shutdown, whose messages it explains.
func TestSignalIsLoggedBeforeShutdown(t *testing.T) {
	sd := newFakeSystemd(t)
	var log logBuffer
	o := singleNodeOptions(t, hookConfig("http://127.0.0.1:1"))
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	_, stop := serve(t, o)
	sd.await("READY=1")
	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(stop)
	sd.await("STOPPING=1")
	if !strings.Contains(log.String(), "Received shutdown signal") {
		t.Errorf("the shutdown has begun, and the log lacks the signal:\n%s", log.String())
	}
}
