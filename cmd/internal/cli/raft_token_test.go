package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// No join token is created if it could not be saved.
func TestJoinTokenCreateKeepsExistingFile(t *testing.T) {
	n := newFakeNode(t, map[string]response{})
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"raft", "token", "create", "--out", file},
		{"raft", "token", "create", "--offline", "--out", file},
	} {
		if got := n.run(args...); got.code != 1 || len(n.requests) > 0 || !strings.Contains(got.err, "file exists") {
			t.Errorf("%v: got %+v, want a file exists error and no request (requests: %+v)", args, got, n.requests)
		}
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != "mine" {
		t.Errorf("the file has %q, %v; want it unchanged", text, err)
	}
}

// An expired token is not shown with its expiry.
func TestJoinTokenList(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/raft/tokens": {body: `{"required":true,"tokens":[
		{"id":"a","expires":"2036-01-01T00:00:00Z","uses":1,"used":[]},{"id":"b","expires":"2036-01-01T00:00:00Z","expired":true,"uses":1,"used":[]}]}`}})
	got := n.run("raft", "token", "list")
	if got.code != 0 || strings.Count(got.out, "2036-01-01") != 1 || strings.Count(got.out, "expired") != 1 {
		t.Errorf("got %+v, want one expiry date and one expired token", got)
	}
}
