package cli_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/cli"
)

const twoAlerts = `[
 {"labels":{"alertname":"DiskFull","instance":"db1"},"annotations":{"summary":"Disk of db1\nis full"},"startsAt":"2026-11-20T08:00:00.000Z",
  "endsAt":"2026-11-20T09:00:00.000Z","updatedAt":"2026-11-20T08:00:00.000Z","fingerprint":"0000000000000001","receivers":[{"name":"team"}],
  "status":{"state":"active","silencedBy":[],"inhibitedBy":[],"mutedBy":[]}},
 {"labels":{"alertname":"Slow"},"annotations":{},"startsAt":"2026-11-20T08:30:00.000Z",
  "endsAt":"2026-11-20T09:00:00.000Z","updatedAt":"2026-11-20T08:30:00.000Z","fingerprint":"0000000000000002","receivers":[{"name":"team"}],
  "status":{"state":"suppressed","silencedBy":["7f"],"inhibitedBy":[],"mutedBy":[]}}
]`

func TestAlertQuery(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/v2/alerts": {body: twoAlerts}, "GET /api/v2/alerts/groups": {body: "[]"}, "GET /api/tocsin/v1/status": healthyStatus})
	got := n.run("alert", "query", "DiskFull", "instance=~db.*", "-s", "-r", "te.*", "--utc")
	if got.code != 0 {
		t.Fatalf("got %+v, want success", got)
	}
	golden(t, "alert_query.txt", got.out)
	want := "GET /api/v2/alerts?active=false&filter=alertname%3D%22DiskFull%22&filter=instance%3D~db.%2A&inhibited=false&receiver=te.%2A&silenced=true&unprocessed=false"
	if !n.hasReceived(want) {
		t.Errorf("got requests %v, want %s", n.requests, want)
	}
	if want := "GET /api/v2/alerts/groups?filter=alertname%3D%22DiskFull%22&filter=instance%3D~db.%2A&receiver=te.%2A&tocsin_only=muted"; !n.hasReceived(want) {
		t.Errorf("got requests %v, want %s", n.requests, want)
	}
	n.requests = nil
	golden(t, "alert_query.json", n.run("alert", "query", "-o", "json").out)
	if !n.hasReceived("GET /api/v2/alerts?active=true&inhibited=false&silenced=false&unprocessed=false") || len(n.requests) != 2 {
		t.Errorf("without a state requested %v, want active alerts and their groups only", n.requests)
	}
}

// The node holds the list of alerts back until the last of the other requests has arrived.
func TestAlertQueryOverlapsItsRequests(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/v2/alerts": {body: twoAlerts}, "GET /api/v2/alerts/groups": {body: "[]"}, "GET /api/tocsin/v1/status": healthyStatus})
	counted := make(chan struct{})
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("tocsin_only") == "status" {
			close(counted)
		} else if r.URL.Path == "/api/v2/alerts" {
			select {
			case <-counted:
			case <-r.Context().Done():
			}
		}
		n.serve(w, r)
	}))
	defer slow.Close()
	if got := run("", "alert", "query", "-s", "--address", slow.URL); got.code != 0 || !strings.HasPrefix(got.err, "1 active not shown") || len(n.requests) != 5 {
		t.Errorf("got %+v after %v, want the table and the count after five requests", got, n.requests)
	}
}

func TestAlertQueryCountsHiddenAlerts(t *testing.T) {
	alert := func(silences, alerts string) string {
		return `{"labels":{"alertname":"A"},"annotations":{},"status":{"state":"suppressed","silencedBy":[` + silences + `],"inhibitedBy":[` + alerts + `],"mutedBy":[]}}`
	}
	n := newFakeNode(t, map[string]response{
		"GET /api/v2/alerts":        {body: "[" + alert(`"7f"`, "") + "," + alert(`"7f"`, `"0a"`) + "," + alert("", `"0a"`) + "]"},
		"GET /api/v2/alerts/groups": {body: "[]"},
		"GET /api/tocsin/v1/status": healthyStatus,
	})
	for _, c := range []struct{ flag, stderr string }{
		{"-a", "2 inhibited, 1 silenced not shown (use -A to show them)\n"},
		{"-s", "2 inhibited not shown (use -A to show them)\n"},
		{"-i", "1 inhibited, 1 silenced not shown (use -A to show them)\n"},
		{"-asi", ""},
		{"-A", ""},
	} {
		n.requests = nil
		if got := n.run("alert", "query", "A", c.flag); got.code != 0 || got.err != c.stderr {
			t.Errorf("%s: %+v, want %q", c.flag, got, c.stderr)
		}
		if c.stderr != "" &&
			!n.hasReceived("GET /api/v2/alerts?active="+strconv.FormatBool(c.flag != "-a")+"&filter=alertname%3D%22A%22&inhibited=true&silenced=true&tocsin_only=status&unprocessed=false") {
			t.Errorf("%s: requested %v, want a query for the hidden states", c.flag, n.requests)
		}
	}
	n.responses["GET /api/v2/alerts"] = response{body: twoAlerts}
	if got := n.run("alert", "query", "-si"); got.err != "1 active not shown (use -A to show them)\n" {
		t.Errorf("hidden active alert: got %+v, want it counted on stderr", got)
	}
	n.responses["GET /api/v2/alerts"] = response{body: "[]"}
	if got := n.run("alert", "query", "A"); got.err != "" {
		t.Errorf("no hidden alerts, but stderr is %q", got.err)
	}
}

// In a terminal, lines are truncated and the most severe alert comes first.
func TestAlertQueryInTerminal(t *testing.T) {
	alert := func(name, severity string, age time.Duration) string {
		return fmt.Sprintf(`{"labels":{"alertname":%q,"severity":%q},"annotations":{"summary":"a summary that is much longer than the line of a terminal"},"startsAt":%q,"status":{"state":"active"}}`,
			name, severity, time.Now().Add(-age).UTC().Format(time.RFC3339))
	}
	n := newFakeNode(t, map[string]response{
		"GET /api/v2/alerts":        {body: "[" + alert("Old", "warning", 3*time.Hour) + "," + alert("New", "warning", 3*time.Minute) + "," + alert("Bad", "page", 40*time.Hour) + "]"},
		"GET /api/v2/alerts/groups": {body: "[]"}, "GET /api/tocsin/v1/status": healthyStatus,
	})
	var out, errs bytes.Buffer
	if code := cli.Main([]string{"alert", "query", "--address", n.URL}, cli.Streams{Out: &out, Err: &errs, Width: 60}); code != 0 {
		t.Fatal(errs.String())
	}
	golden(t, "alert_narrow.txt", out.String())
	if got := run("", "__complete", "why", "--address", n.URL, ""); !strings.HasPrefix(got.out, "Bad\ta summary") {
		t.Errorf("completion: got %+v, want the most severe alert first", got)
	}
}

func TestAlertQueryWarnsWhenPaused(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/v2/alerts": {body: twoAlerts}, "GET /api/v2/alerts/groups": {body: "[]"},
		"GET /api/tocsin/v1/status": {body: statusJSON(`{"held":true,"reachable":3,"voters":3}`, `,"paused":"This node sends no notifications until 12:00:00 UTC."`)},
	})
	if got := n.run("alert", "query", "-asi"); got.code != 0 || got.err != "This node sends no notifications until 12:00:00 UTC.\n" {
		t.Errorf("got %+v, want the pause warning on stderr", got)
	}
}

func TestAlertQueryWarnsOfUnconfirmedAlerts(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/v2/alerts": {body: twoAlerts}, "GET /api/v2/alerts/groups": {body: "[]"},
		"GET /api/tocsin/v1/status": {body: statusJSON(`{"held":true,"reachable":3,"voters":3}`, `,"alerts_unconfirmed":true`)},
	})
	if got := n.run("alert", "query", "-asi"); got.code != 0 || !strings.HasPrefix(got.err, "The alerts may be out of date") {
		t.Errorf("got %+v, want a warning on stderr", got)
	}
}

// Time intervals come from the groups, and inhibiting alerts are shown by name.
func TestAlertQueryShowsSuppressors(t *testing.T) {
	alert := func(id, labels, state, inhibited, muted string) string {
		return `{"labels":{` + labels + `},"annotations":{},"fingerprint":"` + id + `","status":{"state":"` + state + `","silencedBy":[],"inhibitedBy":[` + inhibited + `],"mutedBy":[` + muted + `]}}`
	}
	const night, part, slow, down = `"alertname":"Night"`, `"alertname":"Part"`, `"alertname":"Slow","path":"/a b"`, `"alertname":"SiteDown","instance":"www"`
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/status": healthyStatus,
		"GET /api/v2/alerts": {body: "[" + alert("1", night, "active", "", "") + "," + alert("2", part, "active", "", "") + "," +
			alert("3", slow, "suppressed", `"4","5"`, "") + "," + alert("4", down, "active", "", "") + "]"},
		"GET /api/v2/alerts/groups": {body: `[{"alerts":[` + alert("1", night, "suppressed", "", `"nights","holidays"`) + "," + alert("2", part, "suppressed", "", `"nights"`) + `]},
			{"alerts":[` + alert("1", night, "suppressed", "", `"nights"`) + `]},{"alerts":[` + alert("2", part, "active", "", "") + `]}]`},
	})
	n.responses["GET /api/tocsin/v1/acks"] = response{body: `{"acks":[{"id":"a","by":"ann","alerts":[{"fingerprint":"4"}]}]}`}
	golden(t, "alert_held.txt", n.run("alert", "query", "-asi").out)
}

func TestAlertAdd(t *testing.T) {
	n := newFakeNode(t, map[string]response{"POST /api/v2/alerts": {}})
	got := n.run("alert", "add", "DiskFull", "instance=db1", `path="/var lib"`, "--annotation", "summary=a=b", "--annotation=empty=",
		"--start", "2026-11-20T08:00:00Z", "--generator-url", "http://prom/graph")
	if got.code != 0 || got.out != "" || got.err != `Added alert alertname=DiskFull instance=db1 'path="/var lib"'`+"\n" {
		t.Fatalf("got %+v, want success and a confirmation only on stderr", got)
	}
	assertJSON(t, n.requests[0].body, `[{"labels":{"alertname":"DiskFull","instance":"db1","path":"/var lib"},
		"annotations":{"summary":"a=b","empty":""},"startsAt":"2026-11-20T08:00:00Z","generatorURL":"http://prom/graph"}]`)
	if got := n.run("alert", "add", "a!=b"); got.code != 2 {
		t.Errorf("a label with != was accepted: %+v", got)
	}
}

func TestAlertAddWithEnd(t *testing.T) {
	for end, wantStart := range map[string]bool{"2126-11-20T08:00:00Z": true, "2020-11-20T08:00:00Z": false} {
		n := newFakeNode(t, map[string]response{"POST /api/v2/alerts": {}})
		if got := n.run("alert", "add", "DiskFull", "--end", end); got.code != 0 || strings.Contains(n.requests[0].body, "startsAt") != wantStart {
			t.Errorf("end %v: got %+v, sent %s; want a start only with an end in the future", end, got, n.requests[0].body)
		}
	}
}

func TestAlertQueryGroups(t *testing.T) {
	const rows = `[
 {"id":"1","groups":3,"alerts":5,"severity":"critical","state":"firing","since":"2026-11-20T08:00:00Z","title":"Node\nis down","alertname":"KubeNodeUnreachable",
  "where":"5 hosts (db1, db2, …)","labels":{},"notified":{"summary":"pager","detail":"notified"},"acked":2,"acked_by":["ann"]},
 {"id":"2","groups":1,"alerts":1,"severity":"warning","state":"firing","since":"2026-11-20T08:00:00Z","title":"Slow responses","alertname":"Slow",
  "where":"web1","labels":{},"notified":{"summary":"chat","detail":"not notified"},"acked":0}]`
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/groups": {body: `{"groups":` + rows + `}`}, "GET /api/v2/alerts": {body: twoAlerts}, "GET /api/tocsin/v1/status": healthyStatus,
	})
	got := n.run("alert", "query", "--groups", "Down", "-r", "pa.*", "--utc")
	golden(t, "alert_query_groups.txt", got.out)
	want := "GET /api/tocsin/v1/groups?active=true&filter=alertname%3D%22Down%22&inhibited=false&receiver=pa.%2A&silenced=false&unfold=false&unprocessed=false"
	if !n.hasReceived(want) || !strings.HasPrefix(got.err, "1 silenced not shown") {
		t.Errorf("got %+v after %v, want %s and the count of silenced alerts", got, n.requests, want)
	}
	if got := n.run("alert", "query", "--unfold", "-o", "json"); !strings.Contains(got.out, `"acked_by"`) || !strings.Contains(n.requests[len(n.requests)-1].line, "unfold=true") {
		t.Errorf("got %+v after %v, want the unfolded rows as JSON", got, n.requests)
	}
	var narrow strings.Builder
	cli.Main([]string{"alert", "query", "-g", "--address", n.URL}, cli.Streams{Out: &narrow, Err: new(bytes.Buffer), Width: 80})
	for _, want := range []string{"KubeNodeUnreachable", "2/5 ann", "pager. Notified"} {
		if !strings.Contains(narrow.String(), want) {
			t.Errorf("80 columns lack %q:\n%s", want, &narrow)
		}
	}
}
