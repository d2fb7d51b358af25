package cli_test

import (
	"strings"
	"testing"
)

func TestReceiver(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/receivers": {body: `{"receivers":[{"name":"shop","integrations":["slack[0]","pagerduty[1]"],"routes":["{}","{}/{team=\"db\"}"]},{"name":"quiet","integrations":[],"routes":["{}/{a=\"b\"}"]}]}`},
		"POST /api/tocsin/v1/receivers/shop/test": {body: `{"results":[{"integration":"slack[0]","ok":true,"status":200,"took_ms":64},
			{"integration":"pagerduty[1]","ok":false,"status":403,"took_ms":12,"error":"answered 403: bad key"}]}`},
		"POST /api/tocsin/v1/receivers/quiet/test": {body: `{"results":[]}`},
		"POST /api/tocsin/v1/receivers/nope/test":  {code: 404, body: `{"error":"no route leads to a receiver of that name"}`},
	})
	golden(t, "receiver_list.txt", n.run("receiver", "list").out)
	got := n.run("receiver", "test", "shop")
	golden(t, "receiver_test.txt", got.out)
	if got.code != 1 || !strings.Contains(got.err, "1 of 2 integrations of receiver shop failed") {
		t.Errorf("got %+v, want 1 of 2 integrations to fail", got)
	}
	n.run("receiver", "test", "shop", "--resolved")
	assertJSON(t, n.requests[len(n.requests)-1].body, `{"resolved":true}`)
	got = n.run("receiver", "test", "shop", "--label", "owner=a,b", "--label", "severity=info")
	assertJSON(t, n.requests[len(n.requests)-1].body, `{"labels":{"owner":"a,b","severity":"info"}}`)
	if want := `{alertname="TocsinTest", owner="a,b", severity="info", test="true"}`; !strings.Contains(got.err, want) {
		t.Errorf("got %+v, want the failure to list the labels %s", got, want)
	}
	if got := n.run("receiver", "test", "quiet"); got.code != 1 || !strings.Contains(got.err, "has no integrations to test") {
		t.Errorf("got %+v, want an error that there are no integrations", got)
	}
	if got := n.run("receiver", "test", "nope"); got.code != 1 || !strings.Contains(got.err, "no route leads to a receiver of that name") {
		t.Errorf("got %+v, want the node's error", got)
	}
	if got := run("", "__complete", "receiver", "test", "--address", n.URL, "s"); !strings.Contains(got.out, "shop\tSlack, PagerDuty 2") {
		t.Errorf("completion: got %+v, want shop with its integrations", got)
	}
}

func TestReceiverDryRun(t *testing.T) {
	n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/receivers/db/test": {
		body: `{"results":[{"integration":"webhook[0]","member":"ann","ok":true,"requests":["POST http://x\nA: b\n\n{\"c\":1}"]}]}`,
	}})
	const want = "# Webhook of ann (on call)\nPOST http://x\nA: b\n\n{\n  \"c\": 1\n}\n\nNothing was sent.\n"
	if got := n.run("receiver", "test", "db", "--dry-run"); got.code != 0 || got.out != want {
		t.Errorf("got %+v, want %q", got, want)
	}
}

func TestReceiverDryRunShowsMarkup(t *testing.T) {
	n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/receivers/db/test": {
		body: `{"results":[{"ok":true,"requests":["POST http://x\n\n{\"text\":\"\\u003cb\\u003e \\u0026 \\\\u003c\"}"]}]}`,
	}})
	const want = `"text": "<b> & \\u003c"`
	if got := n.run("receiver", "test", "db", "--dry-run"); !strings.Contains(got.out, want) {
		t.Errorf("got %+v, want %s", got, want)
	}
}
