package cli_test

import (
	"strings"
	"testing"
)

func TestAuditList(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/audit": {body: `{"audit":[
{"seq":2,"at":"2026-01-02T03:04:05.000Z","who":"token:ann","from":"10.0.0.9","node":"id-a","node_name":"a","action":"silence.create","target":"5a","outcome":"ok","detail":"{a=\"b\"} until 2026","index":9},
{"seq":1,"at":"2026-01-02T03:04:04.000Z","who":"local","node":"id-b","action":"config.apply","outcome":"conflict","index":8}]}`}})
	got := n.run("audit", "list", "--who", "ann", "--action", "silence", "--target", "5a", "--since", "2026-01-02T03:04:05+01:00", "--before", "7", "-n", "3", "--utc")
	golden(t, "audit_list.txt", got.out)
	want := "GET /api/tocsin/v1/audit?action=silence&before=7&limit=4&since=2026-01-02T02%3A04%3A05Z&target=5a&who=ann"
	if got.code != 0 || n.requests[0].line != want {
		t.Errorf("got %+v, requests %s; want all flags in the query", got, n.requests[0].line)
	}
	if got := n.run("audit", "list", "-o", "json", "--since", "7d"); got.code != 0 || !strings.Contains(got.out, `"who": "token:ann"`) || !strings.Contains(n.requests[1].line, "since=") {
		t.Errorf("got %+v, want JSON entries, and since in the query (requests: %+v)", got, n.requests)
	}
}
