package cli_test

import (
	"strings"
	"testing"
)

func TestAccessCommands(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/access": {body: `{"anonymous":"operator","loopback":true,"tokens":2}`},
		"PUT /api/tocsin/v1/access": {body: `{"anonymous":"none","loopback":true,"tokens":0}`},
	})
	if got := n.run("access", "show"); got.code != 0 || got.out != "Anonymous role: operator. Tokens: 2.\n" {
		t.Errorf("got %+v, want the anonymous role and the token count", got)
	}
	got := n.run("access", "set", "--anonymous", "none")
	if got.code != 0 || !strings.Contains(got.out, "tocsin token create") || n.requests[1].body != `{"anonymous":"none"}` {
		t.Errorf("got %+v, requests %+v; want only the role sent, and a hint to create a token", got, n.requests)
	}
	if !strings.Contains(got.out, "Anonymous requests are now denied for: posting alerts") || strings.Contains(got.out, "CUT OFF") {
		t.Errorf("got %+v, want a list of denied requests and no cut-off senders", got)
	}
	n.responses["PUT /api/tocsin/v1/access"] = response{body: `{"anonymous":"none","loopback":false,"tokens":1}`}
	got = n.run("access", "set", "--loopback", "off")
	if got.code != 0 || !strings.Contains(got.out, "Loopback requests are anonymous") || n.requests[2].body != `{"loopback":false}` {
		t.Errorf("got %+v, requests %+v; want only loopback sent, and a notice about it", got, n.requests)
	}
	for _, args := range [][]string{{}, {"--loopback", "perhaps"}} {
		if got := n.run(append([]string{"access", "set"}, args...)...); got.code != 2 || len(n.requests) != 3 || !strings.Contains(got.err, "--loopback") {
			t.Errorf("%v: got %+v, want a usage error about --loopback and no request", args, got)
		}
	}
}

// The command names the senders whose alerts are now rejected, and explains the fix.
func TestAccessListsRejectedSenders(t *testing.T) {
	n := newFakeNode(t, map[string]response{"PUT /api/tocsin/v1/access": {body: `{"anonymous":"viewer","loopback":true,"tokens":1,
		"cut_off":[{"address":"10.0.0.7","posts":5,"last":"2026-01-02T03:04:05Z"}],
		"posts_refused":[{"address":"10.0.0.8","posts":2,"last":"2026-01-02T03:04:06Z","reason":"role"}]}`}})
	got := n.run("access", "set", "--anonymous", "viewer")
	for _, want := range []string{
		"Anonymous requests are now denied for: posting alerts (any Prometheus that sends no token); changing silences.\n",
		"CUT OFF: 10.0.0.7 posted alerts to this node without a token 5 times", "REFUSED: 10.0.0.8 posted alerts to this node 2 times",
		"tocsin token create prometheus --role ingest --to", "credentials_file",
		"tocsin access set --anonymous operator` accepts alerts without a valid token, but also lets anyone read and change silences",
	} {
		if got.code != 0 || !strings.Contains(got.out, want) {
			t.Errorf("%q is missing: %+v", want, got)
		}
	}
	n.responses["GET /api/tocsin/v1/access"] = response{body: `{"anonymous":"none","access_block":true,"tokens":1,"posts_refused":[{"address":"10.0.0.8","posts":2,"reason":"no_token"}]}`}
	if got := n.run("access", "show"); !strings.Contains(got.out, "access.tokens") || strings.Contains(got.out, "token create") || strings.Contains(got.out, "access set") {
		t.Errorf("got %+v, want a hint to edit tocsin.yml, without commands that the block makes fail", got)
	}
	// Anonymous access does not help a sender whose token has the wrong role.
	n.responses["GET /api/tocsin/v1/access"] = response{body: `{"anonymous":"viewer","tokens":1,"posts_refused":[{"address":"10.0.0.8","posts":2,"reason":"role"}]}`}
	if got := n.run("access", "show"); !strings.Contains(got.out, "Hint: run `tocsin token create") || strings.Contains(got.out, "--anonymous") {
		t.Errorf("got %+v, want a hint to create a token, without --anonymous", got)
	}
	n.responses["PUT /api/tocsin/v1/access"] = response{body: `{"anonymous":"ingest","tokens":1}`}
	if got := n.run("access", "set", "--anonymous", "ingest"); strings.Contains(got.out, "posting") || !strings.Contains(got.out, "/metrics") || strings.Contains(got.out, "Hint") {
		t.Errorf("got %+v, want /metrics listed as denied, but not posting, and no hint", got)
	}
}

// Once anonymous requests may post alerts, only senders with the wrong role are still rejected.
func TestAccessOmitsSendersThatAreAcceptedNow(t *testing.T) {
	n := newFakeNode(t, map[string]response{"PUT /api/tocsin/v1/access": {body: `{"anonymous":"operator","loopback":true,"tokens":1,
		"posts_refused":[{"address":"10.0.0.7","posts":5,"reason":"no_token"},{"address":"10.0.0.8","posts":2,"reason":"role"}]}`}})
	got := n.run("access", "set", "--anonymous", "operator")
	if got.code != 0 || strings.Contains(got.out, "--anonymous") || strings.Contains(got.out, "10.0.0.7") || !strings.Contains(got.out, "REFUSED: 10.0.0.8") {
		t.Errorf("got %+v, want only 10.0.0.8 listed as refused", got)
	}
}
