package cli_test

import (
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/report": {body: `{"since":"2026-11-20T20:00:00Z","until":"2026-11-21T08:00:00Z","firing":12,"resolved":1,"groups":2,
		"noisiest":[{"group":"{}:{alertname=\"Disk_Full\", host=\"db1\"}","receiver":"shop","times":9,"last":"2026-11-21T03:04:05Z"},{"group":"{}:{}","receiver":"shop","times":1,"last":"2026-11-21T03:04:05Z"}],
		"failed":[{"receiver":"shop","integration":"slack/1","times":2,"last":"2026-11-21T04:04:05Z","error":"answered 503","works":true}],
		"silences":[{"id":"5a","matchers":"alertname=\"x\"","created_by":"ann","comment":"new\ndisks","ends_at":"2026-11-21T09:00:00Z"}],"more_silences":3,
		"changes":[{"at":"2026-11-21T05:04:05Z","who":"ann","action":"silence.create","outcome":"ok","detail":"{alertname=\"x\"}"}],"more_changes":true}`}})
	got := n.run("report", "--since", "2026-11-20T20:00:00Z", "--until", "2026-11-21T08:00:00Z")
	golden(t, "report.md", got.out)
	if want := "GET /api/tocsin/v1/report?since=2026-11-20T20%3A00%3A00Z&until=2026-11-21T08%3A00%3A00Z"; got.code != 0 || n.requests[0].line != want {
		t.Errorf("got %+v, requests %s; want both times in the query", got, n.requests[0].line)
	}
	n.responses["GET /api/tocsin/v1/report"] = response{body: `{"since":"2026-11-20T20:00:00Z","until":"2026-11-21T08:00:00Z"}`}
	if got := n.run("report"); got.code != 0 || !strings.Contains(got.out, "No one was notified") {
		t.Errorf("got %+v, want a report that no one was notified", got)
	}
}
