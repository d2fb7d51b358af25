package cli_test

import (
	"strings"
	"testing"
)

func TestKeysRotateWaitsForTheNewKey(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"POST /api/tocsin/v1/raft/keys/rotate": {body: `{"join":{"require":"token"},"key":{"using":"old-key","changing":true,"step":"accept","waits_for":["node2"]}}`},
		"GET /api/tocsin/v1/raft/security":     {body: `{"join":{"require":"token"},"key":{"using":"new-key"}}`},
	})
	if got := n.run("raft", "keys", "rotate", "ca"); got.code != 2 || len(n.requests) > 0 {
		t.Errorf("with an argument: got %+v, want a usage error and no request", got)
	}
	if got := n.run("raft", "keys", "rotate"); got.code != 0 || !strings.Contains(got.out, "new-key") || !strings.Contains(got.out, "Nodes need a join token.") {
		t.Errorf("got %+v, want the new key and the join policy", got)
	}
}
