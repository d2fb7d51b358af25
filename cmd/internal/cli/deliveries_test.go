package cli_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestDeliveriesByMatcher(t *testing.T) {
	n := newFakeNode(t, nil)
	n.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch q := r.URL.Query(); {
		case r.URL.Path == "/api/v2/receivers":
			fmt.Fprint(w, `[{"name":"day"},{"name":"night"}]`)
		case q.Get("filter") == `alertname="A"` && q.Get("since") == "2026-01-02T00:00:00Z":
			fmt.Fprint(w, `{"deliveries":[{"seq":1}],"undecided":{"count":3,"labels":["alertname"],"groups":["{}:{team=\"web\", zone=\"a b\"}","{}:{}"]}}`)
		case q.Get("receiver") == "gone" && len(q) == 2: // a receiver that was removed from the configuration
			fmt.Fprint(w, `{"deliveries":[{"seq":1}]}`)
		default:
			fmt.Fprint(w, `{"deliveries":[]}`)
		}
	})
	for _, c := range []struct {
		args   []string
		rows   int
		stderr string
	}{
		{[]string{"A", "--since", "2026-01-02T00:00:00Z"}, 1, "Not shown: 3 notifications for groups that lack the label alertname and may have contained this alert.\n" +
			"Hint: query by group with `tocsin deliveries team=web 'zone=\"a b\"'`, `tocsin deliveries --group '{}:{}'`\n"},
		{[]string{"A", "-n", "1200"}, -1, "--limit"},
		{[]string{"-r", "night"}, 0, ""},
		{[]string{"-r", "nobody"}, -1, `receiver "nobody" not found in the configuration or the history` + "\nHint: the receivers are day, night"},
		{[]string{"-r", "gone"}, 1, ""},
		{[]string{"-r", "gone", "--outcome", "failed"}, 0, ""},
		{[]string{"-r", "gone", "--before", "1"}, 0, ""},
		{[]string{"-r", "gone", "D"}, 0, ""}, // its group has a different alertname
		{[]string{"a=~("}, -1, "matcher"},
	} {
		got := n.run(append([]string{"deliveries", "-o", "json"}, c.args...)...)
		var rows []map[string]any
		if c.rows >= 0 {
			if err := json.Unmarshal([]byte(got.out), &rows); err != nil || got.code != 0 || len(rows) != c.rows {
				t.Errorf("%v: %d rows, want %d: %v %s (exit code: %d)", c.args, len(rows), c.rows, err, got.err, got.code)
			}
		} else if got.code == 0 {
			t.Errorf("%v was accepted", c.args)
		}
		if !strings.Contains(got.err, c.stderr) || c.stderr == "" && got.err != "" {
			t.Errorf("%v: stderr %q, want %q", c.args, got.err, c.stderr)
		}
	}
}

func TestDeliveries(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/deliveries": {body: `{"deliveries":[
		{"seq":2,"id":"ab","receiver":"team","integration":"webhook[1]","group":"{}:{alertname=\"A\"}","node":"n1","outcome":"sent","reason":"first notification",
		 "firing":2,"resolved":0,"tries":1,"at":"2026-11-20T08:00:00.000Z","took_ms":12},
		{"seq":1,"id":"aa","receiver":"team","integration":"webhook[1]","group":"{}:{alertname=\"A\"}","node":"n2","outcome":"failed","reason":"first notification",
		 "firing":1,"resolved":0,"tries":3,"at":"2026-11-20T07:59:00.000Z","took_ms":10000,"error":"connection refused","degraded":true}]}`}})
	golden(t, "deliveries.txt", n.run("deliveries", "-r", "team", "--before", "3", "-n", "2", "--utc").out)
	if want := "GET /api/tocsin/v1/deliveries?before=3&limit=3&receiver=team"; n.requests[0].line != want {
		t.Errorf("got request %s, want %s", n.requests[0].line, want)
	}
	if got := n.run("deliveries", "-n", "0"); got.code != 2 {
		t.Errorf("got %+v, want a usage error", got)
	}
}

func TestEmptyDeliveriesNameAShadow(t *testing.T) {
	for status, isShadow := range map[string]bool{`{"node":{"shadow":{}}}`: true, `{"node":{}}`: false} {
		n := newFakeNode(t, map[string]response{
			"GET /api/tocsin/v1/deliveries": {body: `{"deliveries":[]}`},
			"GET /api/tocsin/v1/status":     {body: status},
		})
		if got := n.run("deliveries"); got.code != 0 || strings.Contains(got.out, "is a shadow") != isShadow {
			t.Errorf("with the status %s: got %+v", status, got)
		}
	}
}

func TestMergedRetriesNameTheirLastAttempt(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/deliveries": {body: `{"deliveries":[{"seq":1,"outcome":"failed","node_name":"node3",` +
		`"tries":21,"retried_since":"2026-01-01T00:00:00Z","at":"2026-01-01T00:05:00Z","error":"403"}]}`}})
	if got, want := n.run("deliveries"), "; node and error of the last attempt: 403"; !strings.Contains(got.out, want) {
		t.Errorf("got %+v, want %q", got, want)
	}
}

// What was sent without a quorum is recorded in another order.
func TestDeliveriesAreListedByTime(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/deliveries": {body: `{"deliveries":[
		{"seq":2,"at":"2020-01-01T10:00:00Z","receiver":"earlier"},{"seq":1,"at":"2020-01-01T10:05:00Z","receiver":"later"}]}`}})
	got := n.run("deliveries")
	if _, below, _ := strings.Cut(got.out, "later"); !strings.Contains(below, "earlier") {
		t.Errorf("got %+v, want the later delivery first", got)
	}
}
