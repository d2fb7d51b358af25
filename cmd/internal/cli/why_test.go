package cli_test

import (
	"strings"
	"testing"
)

func TestWhy(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/why": {body: `{"now":"2026-11-21T02:03:04.567Z","more_groups":3,"stories":[{
		"verdict":{"summary":"Silenced by ann","detail":"for another","at":"2026-11-21T05:03:04.567Z","note":"new disks"},
		"labels":{"alertname":"DiskFull","instance":"db1","team":"db"},"more_alerts":2,"state":"silenced","receiver":"db","group":"{}","notified":false,
		"steps":[
			{"at":"2026-11-20T22:00:01.000Z","kind":"received","text":"Received from 10.1.0.7"},
			{"at":"2026-11-20T22:00:01.000Z","kind":"route","text":"Route ` + "`team=\\\"db\\\"`" + ` leads to receiver db","note":"PagerDuty, Slack. Other routes lead to archive"},
			{"at":"2026-11-21T01:00:00.000Z","kind":"held","text":"Silenced by ann","until":"2026-11-21T05:03:04.567Z","note":"new disks","silence":"s1"},
			{"at":"2026-11-21T05:03:34.567Z","kind":"next","text":"PagerDuty is notified","condition":"if the alert still fires and nothing else mutes it"}]}]}`}})
	golden(t, "why.txt", n.run("why", "DiskFull", "team=db").out)
	if want := "GET /api/tocsin/v1/why?filter=alertname%3D%22DiskFull%22&filter=team%3Ddb"; n.requests[0].line != want {
		t.Errorf("got request %s, want %s", n.requests[0].line, want)
	}
	t.Setenv("TZ", "Asia/Tokyo")
	got := n.run("why", "DiskFull").out
	for _, want := range []string{"  07:00:01  Received", "until 14:03 JST (3 h)", "Time zone: Asia/Tokyo\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("in Tokyo, %q is missing from\n%s", want, got)
		}
	}
	golden(t, "why.txt", n.run("why", "DiskFull", "--utc").out)
	if got := n.run("why"); got.code != 2 {
		t.Errorf("without an alert: got %+v, want a usage error", got)
	}
}
