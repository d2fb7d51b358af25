package cli_test

import (
	"strings"
	"testing"
)

func TestConfigDiff(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/config/diff": {body: `{"from":2,"to":3,"diff":"--- version 2/a\n+++ version 3/a\n","secrets":["global.smtp_auth_password"]}`},
	})
	want := "--- version 2/a\n+++ version 3/a\nsecrets that differ: global.smtp_auth_password\n"
	for i, c := range []struct{ args, query string }{{"", ""}, {"2", "?from=2"}, {"2 3", "?from=2&to=3"}} {
		if got := n.run(append([]string{"config", "diff"}, strings.Fields(c.args)...)...); got.code != 0 || got.out != want {
			t.Errorf("diff %s: got %+v, want the diff and the differing secret", c.args, got)
		}
		if requested := n.requests[i].line; requested != "GET /api/tocsin/v1/config/diff"+c.query {
			t.Errorf("diff %s requested %s, want the query %q", c.args, requested, c.query)
		}
	}
}
