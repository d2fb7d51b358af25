package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"tocsin/httpapi/apitypes"
)

const ackJSON = `{"id":"5a1b2c3d4e","by":"ann","comment":"deleting old logs","at":"2026-11-20T08:00:00.000Z","until":"2026-11-20T10:00:00.000Z","firing":2,
 "alerts":[{"fingerprint":"0000000000000001","labels":{"alertname":"DiskFull","instance":"db1"}},{"fingerprint":"0000000000000002","labels":{"alertname":"DiskFull"}}]}`

func TestAck(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"POST /api/tocsin/v1/acks":  {code: 201, body: ackJSON},
		"GET /api/tocsin/v1/status": {body: `{"node":{}}`},
	})
	got := n.run("ack", "DiskFull", "instance=~db.*", "-a", "ann", "-c", "deleting old logs", "-d", "2h")
	if got.code != 0 || got.out != "5a1b2c3d4e\n" || !strings.Contains(got.err, "ann acknowledged 2 alerts until Fri 2026-11-20 10:00:00 UTC") {
		t.Fatalf("got %+v, want the ID on stdout and a summary on stderr", got)
	}
	assertJSON(t, n.requests[0].body, `{"matchers":["alertname=\"DiskFull\"","instance=~db.*"],"by":"ann","comment":"deleting old logs","ttl_seconds":7200}`)

	t.Setenv("SUDO_USER", "ben")
	n.requests = nil
	if got := n.run("ack", "DiskFull"); got.code != 0 {
		t.Fatalf("got %+v, want success", got)
	}
	var sent apitypes.CreateAckRequest
	if err := json.Unmarshal([]byte(n.requests[0].body), &sent); err != nil || sent.By != "ben" || sent.TTL != 8*3600 {
		t.Errorf("defaults: got %+v, %v; want the sudo user as author and 8h", sent, err)
	}
	for _, args := range [][]string{{"ack"}, {"ack", "DiskFull", "-d", "soon"}, {"ack", "DiskFull", "--nonsense"}, {"ack", "a=b", "c"}} {
		if got := n.run(args...); got.code != 2 || strings.Contains(got.err, "unknown command") {
			t.Errorf("%v: got %+v, want a usage error about the arguments", args, got)
		}
	}
	n.responses["POST /api/tocsin/v1/acks"] = response{code: 404, body: `{"error":"not acknowledged: no alert","hint":"look"}`}
	if got := n.run("ack", "DiskFull"); got.code != 1 || !strings.Contains(got.err, "not acknowledged: no alert") {
		t.Errorf("got %+v, want the node's error", got)
	}
}

func TestAckNamesAShadow(t *testing.T) {
	for status, isShadow := range map[string]bool{`{"node":{"shadow":{}}}`: true, `{"node":{}}`: false} {
		n := newFakeNode(t, map[string]response{
			"POST /api/tocsin/v1/acks":  {code: 201, body: ackJSON},
			"GET /api/tocsin/v1/status": {body: status},
		})
		if got := n.run("ack", "DiskFull"); got.code != 0 || strings.Contains(got.err, "is a shadow") != isShadow {
			t.Errorf("status %s: got %+v, want a notice = %t", status, got, isShadow)
		}
	}
}

func TestAckListAndEnd(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/acks":               {body: `{"acks":[` + ackJSON + `]}`},
		"DELETE /api/tocsin/v1/acks/5a1b2c3d4e": {body: `{"acks":[]}`},
		"DELETE /api/tocsin/v1/acks/0000000000": {code: 404, body: `{"error":"no such acknowledgement: 0000000000"}`},
	})
	golden(t, "ack_list.txt", n.run("ack", "list", "--utc").out)
	if got := n.run("ack", "end", "0000000000", "5a1b2c3d4e"); got.code != 1 || !strings.Contains(got.err, "no such acknowledgement: 0000000000") || len(n.requests) != 3 {
		t.Errorf("got %+v, want an error for the unknown ID, and both IDs sent (requests: %+v)", got, n.requests)
	}
}

func TestAckEndByMatchers(t *testing.T) {
	for _, c := range []struct {
		acks, flags  string
		code, writes int
		stderr       string
	}{
		{"", "", 1, 0, `no acknowledged alert matches alertname="DiskFull"`},
		{ackJSON, "", 0, 1, "Ended the acknowledgement by ann of 2 alerts"},
		{ackJSON + "," + ackJSON, "", 1, 0, "select 2 acknowledgements"},
		{ackJSON + "," + ackJSON, "--yes", 0, 2, "Ended"},
	} {
		n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/acks": {body: `{"acks":[` + c.acks + `]}`}, "DELETE /api/tocsin/v1/acks/5a1b2c3d4e": {body: "{}"}})
		got := n.run(strings.Fields("ack end DiskFull " + c.flags)...)
		if got.code != c.code || n.writes() != c.writes || !strings.Contains(got.err, c.stderr) || !strings.HasSuffix(n.requests[0].line, "?filter=alertname%3D%22DiskFull%22&limit=1000") {
			t.Errorf("got %+v after %v, want exit code %d, %d writes and %q", got, n.requests, c.code, c.writes, c.stderr)
		}
	}
}

func TestAckEndNamesWhoIsStillOnIt(t *testing.T) {
	for ids, want := range map[string]bool{"0000000000": true, "0000000000 5a1b2c3d4e": false} {
		n := newFakeNode(t, map[string]response{
			"DELETE /api/tocsin/v1/acks/0000000000": {body: `{"remaining":[` + ackJSON + `]}`},
			"DELETE /api/tocsin/v1/acks/5a1b2c3d4e": {body: "{}"},
		})
		if got := n.run(strings.Fields("ack end " + ids)...); got.code != 0 || strings.Contains(got.err, "Still acknowledged by ann (5a1b2c3d4e)") != want {
			t.Errorf("ack end %s: got %+v, want ann named = %t", ids, got, want)
		}
	}
}
