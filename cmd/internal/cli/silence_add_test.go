package cli_test

import (
	"strings"
	"testing"
)

func TestSilenceThatCannotMatchIsRefused(t *testing.T) {
	n := newFakeNode(t, nil)
	got := n.run("silence", "add", "instance=a", "instance=b", "-c", "x")
	if got.code != 2 || !strings.Contains(got.err, `write instance=~"a|b"`) || len(n.requests) > 0 {
		t.Errorf("got %+v after %d requests, want a refusal with the pattern", got, len(n.requests))
	}
}
