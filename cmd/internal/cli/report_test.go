package cli_test

import (
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/report": {body: `{"since":"2026-11-20T20:00:00Z","until":"2026-11-21T08:00:00Z"}`}})
	got := n.run("report", "--since", "2026-11-20T20:00:00Z", "--until", "2026-11-21T08:00:00Z", "--zone", "Europe/Berlin")
	if want := "GET /api/tocsin/v1/report?since=2026-11-20T20%3A00%3A00Z&until=2026-11-21T08%3A00%3A00Z&zone=Europe%2FBerlin"; got.code != 0 || n.requests[0].line != want {
		t.Errorf("got %+v, requests %s; want both times and the zone in the query", got, n.requests[0].line)
	}
	if want := "# On call, Fri 20 Nov 21:00 to Sat 21 Nov 09:00 CET\n\n**No new incidents"; !strings.HasPrefix(got.out, want) {
		t.Errorf("got %q, want it to begin with %q", got.out, want)
	}
	if got := n.run("report", "--zone", "Mars/Olympus"); got.code == 0 || len(n.requests) != 1 {
		t.Errorf("got %+v, want a usage error for an unknown zone", got)
	}
}
