package cli_test

import (
	"strings"
	"testing"
)

func TestResend(t *testing.T) {
	const route = "POST /api/tocsin/v1/resends"
	results := func(status string) map[string]response {
		return map[string]response{route: {body: `{"results":[
			{"title":"DiskFull db1","receiver":"db","integration":"PagerDuty","status":"sent"},
			{"title":"DiskFull db1","receiver":"db","integration":"Slack","status":"` + status + `","detail":"the cause","hint":"wait"}]}`}}
	}
	n := newFakeNode(t, results("waiting"))
	got := n.run("resend", "DiskFull", "--receiver", "db", "--yes", "-a", "ann")
	want := "ALERT RECEIVER INTEGRATION OUTCOME DETAIL DiskFull db1 db PagerDuty sent - DiskFull db1 db Slack waiting the cause; wait"
	if got.code != 0 || strings.Join(strings.Fields(got.out), " ") != want || !strings.Contains(got.err, "pages only if the incident was closed") {
		t.Errorf("resend: got %+v, want a row for each integration, and the caveat", got)
	}
	if body := n.requests[0].body; !strings.Contains(body, `"receiver":"db","by":"ann","confirmed":true`) {
		t.Errorf("the request is %s, want the values of all flags", body)
	}
	if got := newFakeNode(t, results("failed")).run("resend", "DiskFull"); got.code != 1 || !strings.Contains(got.out, "failed") {
		t.Errorf("with a failure: got %+v, want the table and status 1", got)
	}
}
