//go:build system

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// startHAProxy starts a load balancer and waits until it reaches a healthy server.
func startHAProxy(t testing.TB, wrap []string, conf, url string) *testkit.Client {
	t.Helper()
	prog := testkit.NeedTool(t, "haproxy")
	if err := os.MkdirAll("/run/haproxy", 0o755); err != nil { // /run is private to this process
		t.Fatal(err)
	}
	p := testkit.Start(t, testkit.Spec{Name: "haproxy", Argv: append(append([]string{}, wrap...), prog, "-db", "-f", conf), Quiet: true})
	c := testkit.NewClient(url)
	if !testkit.Eventually(10*time.Second, 100*time.Millisecond, func() bool { return c.Get("/-/healthy").Code == 200 }) {
		t.Fatalf("haproxy does not respond:\n%s\n%s", p.Out.Text(), p.Log.Text())
	}
	return c
}

// writeHAProxyConfig writes a round-robin configuration and returns its path.
func writeHAProxyConfig(t testing.TB, listen string, servers []string) string {
	t.Helper()
	var b strings.Builder
	fmt.Fprintf(&b, `defaults
  mode http
  timeout connect 1s
  timeout client 10s
  timeout server 10s
frontend f
  bind %s
  default_backend b
backend b
  balance roundrobin
  option httpchk GET /-/ready
  option redispatch
`, listen)
	for i, s := range servers {
		fmt.Fprintf(&b, "  server s%d %s check inter 500ms fall 2 rise 1\n", i, s)
	}
	path := filepath.Join(t.TempDir(), "haproxy.cfg")
	if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}
