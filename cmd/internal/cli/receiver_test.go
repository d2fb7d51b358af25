package cli_test

import (
	"strings"
	"testing"
)

func TestReceiver(t *testing.T) {
	n := newNode(t, map[string]answer{
		"GET /api/tocsin/v1/receivers": {body: `{"receivers":[{"name":"shop","integrations":["slack/1","pagerduty/2"],"routes":["{}","{}/{team=\"db\"}"]},{"name":"quiet","integrations":[],"routes":["{}/{a=\"b\"}"]}]}`},
		"POST /api/tocsin/v1/receivers/shop/test": {body: `{"results":[{"integration":"slack/1","ok":true,"status":200,"took_ms":64},
			{"integration":"pagerduty/2","ok":false,"status":403,"took_ms":12,"error":"answered 403: bad key"}]}`},
		"POST /api/tocsin/v1/receivers/quiet/test": {body: `{"results":[]}`},
		"POST /api/tocsin/v1/receivers/nope/test":  {code: 404, body: `{"error":"no route leads to a receiver of that name"}`},
	})
	golden(t, "receiver_list.txt", n.run("receiver", "list").out)
	got := n.run("receiver", "test", "shop")
	golden(t, "receiver_test.txt", got.out)
	if got.code != 1 || !strings.Contains(got.err, "1 of 2 integrations of receiver shop did not take the message") {
		t.Error(got)
	}
	n.run("receiver", "test", "shop", "--resolved")
	sameJSON(t, n.asked[len(n.asked)-1].body, `{"resolved":true}`)
	if got := n.run("receiver", "test", "quiet"); got.code != 1 || !strings.Contains(got.err, "has no integrations: no one is notified") {
		t.Error(got)
	}
	if got := n.run("receiver", "test", "nope"); got.code != 1 || !strings.Contains(got.err, "no route leads to a receiver of that name") {
		t.Error(got)
	}
	if got := run("", "__complete", "receiver", "test", "--address", n.URL, "s"); !strings.Contains(got.out, "shop\tslack/1, pagerduty/2") {
		t.Errorf("the shell is offered %+v", got)
	}
}

func TestReport(t *testing.T) {
	n := newNode(t, map[string]answer{"GET /api/tocsin/v1/report": {body: `{"since":"2026-11-20T20:00:00Z","until":"2026-11-21T08:00:00Z","firing":12,"resolved":1,"groups":2,
		"noisiest":[{"group":"{}:{alertname=\"Disk_Full\", host=\"db1\"}","receiver":"shop","times":9,"last":"2026-11-21T03:04:05Z"},{"group":"{}:{}","receiver":"shop","times":1,"last":"2026-11-21T03:04:05Z"}],
		"failed":[{"receiver":"shop","integration":"slack/1","times":2,"last":"2026-11-21T04:04:05Z","error":"answered 503","works":true}],
		"silences":[{"id":"5a","matchers":"alertname=\"x\"","created_by":"ann","comment":"new\ndisks","ends_at":"2026-11-21T09:00:00Z"}],"more_silences":3,
		"changes":[{"at":"2026-11-21T05:04:05Z","who":"ann","action":"silence.create","outcome":"ok","detail":"{alertname=\"x\"}"}],"more_changes":true}`}})
	got := n.run("report", "--since", "2026-11-20T20:00:00Z", "--until", "2026-11-21T08:00:00Z")
	golden(t, "report.md", got.out)
	if want := "GET /api/tocsin/v1/report?since=2026-11-20T20%3A00%3A00Z&until=2026-11-21T08%3A00%3A00Z"; got.code != 0 || n.asked[0].what != want {
		t.Errorf("%+v, asked %s", got, n.asked[0].what)
	}
	n.answers["GET /api/tocsin/v1/report"] = answer{body: `{"since":"2026-11-20T20:00:00Z","until":"2026-11-21T08:00:00Z"}`}
	if got := n.run("report"); got.code != 0 || !strings.Contains(got.out, "No one was notified") {
		t.Error(got)
	}
}
