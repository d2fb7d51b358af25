package app_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// doRemote sends a request from another machine. headers holds pairs of name and value.
func (n *testNode) doRemote(method, path, body string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.RemoteAddr = "10.0.0.77:4242"
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, r)
	return w
}

func (tc *testCluster) issueToken(n *testNode, name, role string, ttl time.Duration) string {
	tc.t.Helper()
	w := n.do(http.MethodPost, "/api/tocsin/v1/tokens", fmt.Sprintf(`{"name":%q,"role":%q,"ttl_seconds":%d}`, name, role, int(ttl.Seconds())))
	var created struct{ Secret string }
	if err := json.Unmarshal(w.Body.Bytes(), &created); w.Code != http.StatusCreated || err != nil || created.Secret == "" {
		tc.t.Fatalf("create token %s: %d %s", name, w.Code, w.Body)
	}
	return created.Secret
}

// setAnonymousRole applies a tocsin.yml that has only an access block with the given role.
func (n *testNode) setAnonymousRole(t *testing.T, role string) {
	t.Helper()
	waitFor(t, time.Minute, "the cluster has a configuration", func() bool { return n.Machine().View().Config() != nil })
	n.mustDo(t, http.MethodPost, "/api/tocsin/v1/config", `{"tocsin":"access: {anonymous: `+role+`}"}`)
}

const silenceFormat = `{"matchers":[{"name":"a","value":"b","isRegex":false}],"startsAt":"2000-01-01T00:00:00Z","endsAt":"2100-01-01T00:00:00Z","createdBy":"%s","comment":"c"}`

// Every node knows a token, with or without a quorum, until it expires or is revoked. The audit log
// names the token's owner, whatever author a request claims.
func TestTokensAreReplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		a, b, c := tc.nodes[0], tc.nodes[1], tc.nodes[2]
		ann := tc.issueToken(a, "ann", "operator", 3*time.Minute)
		bob := tc.issueToken(a, "bob", "viewer", 0)
		a.setAnonymousRole(t, "none")
		waitFor(t, 5*time.Second, "the other nodes know the tokens", func() bool {
			return b.doRemote("GET", "/api/v2/status", "", "Authorization", "Bearer "+bob).Code == 200 && b.doRemote("GET", "/api/v2/status", "").Code == 401
		})
		w := b.doRemote("POST", "/api/v2/silences", fmt.Sprintf(silenceFormat, "the boss"), "Authorization", "Bearer "+ann)
		if w.Code != http.StatusOK {
			t.Fatalf("creating a silence as an operator = %d %s, want 200", w.Code, w.Body)
		}
		if w := b.doRemote("POST", "/api/v2/silences", fmt.Sprintf(silenceFormat, "ann"), "Authorization", "Bearer "+bob); w.Code != http.StatusForbidden {
			t.Errorf("creating a silence as a viewer = %d %s, want 403", w.Code, w.Body)
		}
		waitFor(t, 5*time.Second, "all nodes have ann's audit entry", func() bool {
			body := c.do("GET", "/api/tocsin/v1/audit?who=ann", "").Body.String()
			return strings.Contains(body, `"who":"token:ann","from":"10.0.0.77"`) && strings.Contains(body, `"action":"silence.create"`) &&
				strings.Contains(body, "created by the boss") && strings.Contains(body, `"node_name":"node2"`)
		})
		if body := c.do("GET", "/api/tocsin/v1/audit?action=token", "").Body.String(); strings.Count(body, `"token.create"`) != 2 || !strings.Contains(body, `"who":"unix:0"`) {
			t.Errorf("audit log of tokens = %s, want two token.create entries by root", body)
		}

		// A partitioned node still authenticates requests, but rejects changes.
		for _, n := range []*testNode{a, c} {
			tc.net.Cut(b.ip, n.ip)
		}
		time.Sleep(30 * time.Second)
		if w := b.doRemote("GET", "/api/v2/status", "", "Authorization", "Bearer "+bob); w.Code != http.StatusOK {
			t.Errorf("read with a token on a partitioned node = %d %s, want 200", w.Code, w.Body)
		}
		if w := b.do("POST", "/api/tocsin/v1/tokens", `{"name":"eve","role":"admin"}`); w.Code != http.StatusServiceUnavailable || strings.Contains(w.Body.String(), "tocsin_") {
			t.Errorf("creating a token without a quorum = %d %s, want 503 and no secret", w.Code, w.Body)
		}
		if w := a.do("DELETE", "/api/tocsin/v1/tokens/bob", ""); w.Code != http.StatusOK {
			t.Errorf("revoking a token = %d %s, want 200", w.Code, w.Body)
		}
		if w := a.doRemote("GET", "/api/v2/status", "", "Authorization", "Bearer "+bob); w.Code != http.StatusUnauthorized {
			t.Errorf("read with a revoked token = %d %s, want 401", w.Code, w.Body)
		}
		tc.net.Heal()
		waitFor(t, time.Minute, "the token is revoked on the node that was partitioned", func() bool {
			return b.doRemote("GET", "/api/v2/status", "", "Authorization", "Bearer "+bob).Code == 401
		})
		time.Sleep(3 * time.Minute)
		if w := c.doRemote("GET", "/api/v2/status", "", "Authorization", "Bearer "+ann); w.Code != http.StatusUnauthorized {
			t.Errorf("read with an expired token = %d %s, want 401", w.Code, w.Body)
		}
	})
}

// Anyone may read the status, so it must not reveal the addresses of clients that post alerts.
func TestStatusNamesNoAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestCluster(t, 1).nodes[0]
		n.setAnonymousRole(t, "viewer")
		if w := n.doRemote("POST", "/api/v2/alerts", "[]"); w.Code != http.StatusForbidden {
			t.Fatalf("anonymous POST of alerts = %d %s, want 403", w.Code, w.Body)
		}
		body := n.doRemote("GET", "/api/tocsin/v1/status", "").Body.String()
		if !strings.Contains(body, "rejected in the last 5 minutes: 1;") || !strings.Contains(body, "tocsin doctor") || strings.Contains(body, "10.0.0.77") {
			t.Errorf("status = %s, want it to count the rejected sender without its address", body)
		}
		if !strings.Contains(body, `"anonymous_role":"viewer"`) {
			t.Errorf("status = %s, want the anonymous role", body)
		}
	})
}
