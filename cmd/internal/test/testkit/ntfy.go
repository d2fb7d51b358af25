package testkit

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// StartNtfy starts an ntfy server without access control, and returns a client for it. The test's
// package must be next to this one.
func StartNtfy(t testing.TB) *Client {
	t.Helper()
	program, _ := filepath.Abs("../../../../bin/tools/ntfy/bin/ntfy") // see .ci/ntfy.sh
	if _, err := os.Stat(program); err != nil {
		program = NeedTool(t, "ntfy")
	}
	address, config := Loopback()+":2586", filepath.Join(t.TempDir(), "server.yml")
	if err := os.WriteFile(config, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	Start(t, Spec{Name: "ntfy", Argv: []string{
		program, "serve", "--config", config, "--listen-http", address, "--visitor-request-limit-burst", "100000",
	}})
	client := NewClient("http://" + address)
	t.Cleanup(client.Close)
	if !Eventually(time.Minute, 50*time.Millisecond, func() bool { return client.Get("/v1/health").Code == http.StatusOK }) {
		t.Fatal("ntfy does not start")
	}
	return client
}
