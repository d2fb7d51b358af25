package app_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oauth2-proxy/mockoidc"

	"tocsin/httpapi/doctor"
)

const (
	blockSecret = "0123456789abcdef0123456789abcdef"
	// accessBlock trusts the address of doRemote as a proxy.
	accessBlock = `access:
  anonymous: none
  tokens: [{name: ci, role: operator, secret_file: ci.token}]
  proxy: {from: [10.0.0.77], user_header: X-User, groups_header: X-Groups}
  oidc: {issuer: "http://10.0.0.200:80/oidc", client_id: tocsin, client_secret_file: oidc.secret}
  grants: [{groups: [sre], role: operator}, {groups: [temps], role: operator}]
`
)

// withAccessBlock gives a node accessBlock as its tocsin.yml.
func withAccessBlock(t *testing.T) func(*testNode) {
	return func(n *testNode) {
		for name, text := range map[string]string{"tocsin.yml": accessBlock, "ci.token": blockSecret, "oidc.secret": "oidc" + blockSecret} {
			if err := os.WriteFile(filepath.Join(filepath.Dir(n.opts.Settings.ConfigFile), name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func (n *testNode) applyExtensions(text string) *httptest.ResponseRecorder {
	body, _ := json.Marshal(map[string]string{"tocsin": text})
	return n.do(http.MethodPost, "/api/tocsin/v1/config", string(body))
}

// A node without data is closed before it has a cluster or a configuration, and needs no provider.
func TestAccessBlockHoldsFromTheFirstRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newEmptyCluster(t)
		tc.receiver = newFakeReceiver(t, tc.net.Host("10.0.0.100"))
		file := filepath.Join(t.TempDir(), "alertmanager.yml")
		if err := os.WriteFile(file, []byte(testConfig), 0o600); err != nil {
			t.Fatal(err)
		}
		n := tc.newNode(0, 3, file) // the other two nodes never start
		withAccessBlock(t)(n)
		tc.nodes = append(tc.nodes, n)
		t.Cleanup(tc.stop)
		tc.start(n)
		for range 20 {
			if w := n.doRemote("POST", "/api/v2/silences", silenceJSON()); w.Code != http.StatusUnauthorized {
				t.Fatalf("anonymous silence = %d %s, want 401", w.Code, w.Body)
			}
			if w := n.doRemote("GET", "/api/v2/alerts", "", "Authorization", "Bearer "+blockSecret); w.Code != http.StatusOK {
				t.Fatalf("read with the token = %d %s, want 200", w.Code, w.Body)
			}
			time.Sleep(time.Second)
		}
		if w := n.doRemote("POST", "/api/v2/alerts", `[{"labels":{"alertname":"Down"}}]`, "Authorization", "Bearer "+blockSecret); w.Code != http.StatusOK {
			t.Fatalf("alerts with the token = %d %s, want 200", w.Code, w.Body)
		}
		waitFor(t, 5*time.Minute, "the node notifies", func() bool { return len(tc.receiver.notificationsFor("Down", "firing")) > 0 })
	})
}

// Changes that people made without a quorum are checked against the current grants when they are
// merged. A new issuer must respond, but a known one that is down does not block other changes.
func TestAccessBlockChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 3, withAccessBlock(t))
		waitFor(t, time.Minute, "the cluster has a configuration", func() bool { return tc.nodes[2].Machine().View().Config() != nil })
		leader, followers := tc.leader()
		w := leader.applyExtensions(strings.Replace(accessBlock, "10.0.0.200", "10.0.0.201", 1))
		if body := w.Body.String(); w.Code == http.StatusOK || !strings.Contains(body, "cannot use the issuer") || !strings.Contains(body, `"line":5`) {
			t.Errorf("applying an unreachable issuer = %d %s, want a problem in line 5", w.Code, body)
		}

		tc.partition(followers[0], tc.nodes)
		time.Sleep(time.Minute)
		for _, headers := range [][]string{{"X-User", "ann", "X-Groups", "sre"}, {"X-User", "bob", "X-Groups", "temps"}, {"Authorization", "Bearer " + blockSecret}} {
			body := fmt.Sprintf(strings.Replace(silenceFormat, "2100-01-01T00:00", "2000-01-01T00:50", 1), strings.Fields(headers[1])[0])
			if w := followers[0].doRemote("POST", "/api/v2/silences", body, headers...); w.Code != http.StatusOK {
				t.Fatalf("silence with %s without a quorum = %d %s, want 200", headers[1], w.Code, w.Body)
			}
		}
		if w := leader.applyExtensions(strings.Replace(accessBlock, "[temps], role: operator", "[temps], role: viewer", 1)); w.Code != http.StatusOK {
			t.Fatalf("changing a grant while the provider is down = %d %s, want 200", w.Code, w.Body)
		}
		tc.net.Heal()
		waitFor(t, 5*time.Minute, "the allowed silences are merged, and the other is dropped", func() bool {
			audit, silences := leader.do("GET", "/api/tocsin/v1/audit", "").Body.String(), followers[0].do("GET", "/api/v2/silences", "").Body.String()
			return strings.Contains(audit, `"user:ann"`) && strings.Contains(audit, `"token:ci"`) && !strings.Contains(audit, "user:bob") &&
				strings.Contains(silences, `"createdBy":"ann"`) && !strings.Contains(silences, `"createdBy":"bob"`)
		})
	})
}

// A change made without a quorum is kept only if its author still has the role in the teams that it
// affects. The block also omits the anonymous role, which must not open the API.
func TestOfflineChangesAreCheckedByTeam(t *testing.T) {
	const block = `teams: {db: {matchers: [team=db]}, web: {matchers: [team=web]}}
access:
  tokens: [{name: ci, role: operator, team: web, secret_file: ci.token}]
  proxy: {from: [10.0.0.77], user_header: X-User, groups_header: X-Groups}
  grants: [{groups: [dev], role: operator, team: db}, {groups: [dev], role: operator, team: web}, {groups: [sre], role: operator}]
`
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 3, withAccessBlock(t))
		waitFor(t, time.Minute, "the cluster has a configuration", func() bool { return tc.nodes[2].Machine().View().Config() != nil })
		leader, followers := tc.leader()
		apply := func(text string) {
			t.Helper()
			if w := leader.applyExtensions(text); w.Code != http.StatusOK {
				t.Fatalf("apply = %d %s, want 200", w.Code, w.Body)
			}
		}
		apply("access: {anonymous: operator}") // a closed API would refuse block
		apply(block)
		time.Sleep(10 * time.Second)
		if w := leader.doRemote("GET", "/api/v2/silences", ""); w.Code != http.StatusUnauthorized {
			t.Errorf("reading without a sign-in = %d, want 401", w.Code)
		}

		tc.partition(followers[0], tc.nodes)
		time.Sleep(time.Minute)
		silence := func(team, comment string, headers ...string) {
			t.Helper()
			body := fmt.Sprintf(`{"matchers":[{"name":"team","value":%q,"isRegex":false}],"startsAt":"2000-01-01T00:00:00Z","endsAt":"2000-01-01T00:50:00Z","createdBy":"a","comment":%q}`, team, comment)
			if w := followers[0].doRemote("POST", "/api/v2/silences", body, headers...); w.Code != http.StatusOK {
				t.Fatalf("silence %q without a quorum = %d %s, want 200", comment, w.Code, w.Body)
			}
		}
		silence("db", "kept", "X-User", "ann", "X-Groups", "dev")
		silence("web", "lost the team", "X-User", "ann", "X-Groups", "dev")
		silence("web", "lost the cluster", "X-User", "bob", "X-Groups", "sre")
		silence("web", "lost the token's team", "Authorization", "Bearer "+blockSecret)
		apply(strings.NewReplacer("operator, team: web", "operator, team: db", "[sre], role: operator", "[sre], role: operator, team: db").Replace(block))
		tc.net.Heal()
		waitFor(t, 5*time.Minute, "only the silence for db is merged", func() bool {
			audit, silences := leader.do("GET", "/api/tocsin/v1/audit", "").Body.String(), followers[0].do("GET", "/api/v2/silences", "").Body.String()
			return strings.Contains(audit, ": kept") && !strings.Contains(audit+silences, "lost the")
		})
	})
}

// A sign-in can begin on one node and end on another, without a quorum. It never leads to another
// site, and its session outlasts the provider.
func TestSingleSignOnAcrossNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 3, withAccessBlock(t))
		provider, err := mockoidc.NewServer(nil)
		if err != nil {
			t.Fatal(err)
		}
		provider.ClientID, provider.ClientSecret = "tocsin", "oidc"+blockSecret
		l, err := tc.net.Host("10.0.0.200").Listen(80)
		if err != nil {
			t.Fatal(err)
		}
		provider.Start(l, nil)
		defer provider.Server.Close()
		wantDoctor := func(want doctor.Result) {
			t.Helper()
			var got doctor.Check
			for _, c := range doctor.Diagnose(tc.nodes[0].Examine(t.Context())) {
				if c.Name == doctor.CheckSignIn {
					got = c
				}
			}
			if got.Result != want {
				t.Errorf("doctor = %+v, want %s", got, want)
			}
		}
		tc.isolate()
		time.Sleep(time.Minute)
		wantDoctor(doctor.OK)

		var session string
		for next, want := range map[string]string{"ack%3Fq%3Da": "./ack?q=a", "//evil.example/": "./"} {
			started := tc.nodes[0].doRemote("GET", "/sign-in-oidc?next="+next, "")
			if started.Code != http.StatusSeeOther {
				t.Fatalf("start of the sign-in = %d %s, want 303", started.Code, started.Body)
			}
			back := httptest.NewRecorder()
			provider.QueueUser(&mockoidc.MockUser{Subject: "1", Email: "ann@example.com", Groups: []string{"sre"}})
			provider.Authorize(back, httptest.NewRequest("GET", started.Header().Get("Location"), nil))
			flow := started.Result().Cookies()[0]
			w := tc.nodes[1].doRemote("GET", back.Header().Get("Location"), "", "Cookie", flow.Name+"="+flow.Value)
			if got := w.Header().Get("Location"); got != want {
				t.Fatalf("end of the sign-in = %d to %q, want a redirect to %q: %s", w.Code, got, want, w.Body)
			}
			session = "tocsin_session=" + w.Result().Cookies()[1].Value
		}

		provider.Server.Close()
		time.Sleep(time.Minute)
		if w := tc.nodes[2].doRemote("GET", "/", "", "Cookie", session); !strings.Contains(w.Body.String(), "signed in as ann@example.com") {
			t.Errorf("a third node responds to the session with %d %s", w.Code, w.Body)
		}
		if w := tc.nodes[0].doRemote("GET", "/sign-in-oidc", ""); !strings.Contains(w.Body.String(), "provider is unavailable") {
			t.Errorf("signing in while the provider is down = %d %s", w.Code, w.Body)
		}
		wantDoctor(doctor.Warn)
	})
}
