package admin_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

func TestStatus(t *testing.T) {
	n := newNode(t)
	leader := `{"id":"id-b","name":"b","role":"leader","self":false,"alive":true,"gossip_address":"10.0.0.2:9094","raft_address":"10.0.0.2:9094","version":"1","voter":true}`
	peers := `[{"id":"id-a","name":"a","role":"voter","self":true,"alive":true,"gossip_address":"10.0.0.1:9094","raft_address":"10.0.0.1:9094","api_address":"10.0.0.1:9093","config_rev":2,"voter":true},` +
		leader + `,{"id":"id-c","name":"c","role":"learner","self":false,"alive":false,"gossip_address":"","raft_address":"","last_seen":"2026-11-21T02:02:04.567Z"},` +
		`{"id":"id-d","name":"d","role":"outside","self":false,"alive":true,"gossip_address":"","raft_address":""}]`
	n.expect(t, "GET", "/status", "", 200, `{"node":{"id":"id-a","name":"a","state":"follower","ready":true,"anonymous_role":"operator","started":"2026-11-21T01:03:04.567Z",`+
		`"term":7,"committed_index":42,"applied_index":41,"state_hash":"0000000000000abc","config_rev":2,"pending_deliveries":1,"pending_overlays":0},`+
		`"cluster":{"id":"c1","enabled":true,"status":"ready","leader":`+leader+`,"quorum":{"held":true,"reachable":2,"voters":3}},`+
		`"peers":`+peers+`,"build":{"version":"1.2.3","revision":"","branch":"","buildUser":"","buildDate":"","goVersion":""}}`)
	n.expect(t, "GET", "/raft/peers", "", 200, `{"peers":`+peers+`}`)

	n.status.Cluster.Leader, n.status.Cluster.Quorum = nil, model.Quorum{LostAt: model.At(now), Reachable: 1, Voters: 3}
	n.status.Node.DegradedSince, n.status.Node.Storage = model.At(now), "input/output error"
	body := n.do("GET", "/status", "").Body.String()
	for _, want := range []string{`"leader":null`, `"quorum":{"held":false,"lost_at":"2026-11-21T02:03:04.567Z"`, `"degraded_since":"2026-11-21T02:03:04.567Z"`, `"storage_error":"input/output error"`} {
		if !strings.Contains(body, want) {
			t.Errorf("the status does not contain %s: %s", want, body)
		}
	}
}

func TestConfigIsShownWithoutSecrets(t *testing.T) {
	n := newNode(t)
	n.role = access.Admin
	n.expect(t, "GET", "/config", "", 404, `{"error":"there is no configuration yet"}`)
	v1, v2 := version(1, "route: {}\n"), version(2, "password: hunter2\n")
	n.fake.versions = []*model.ConfigVersion{v1, v2}
	meta := func(v *model.ConfigVersion, active bool) string {
		return fmt.Sprintf(`"rev":%d,"hash":%q,"active":%t,"author":"anna","comment":"because","at":"2026-11-21T02:03:04.567Z"`, v.Rev, v.Hash(), active)
	}
	templates := `"templates":[{"name":"a.tmpl","text":"{{ define \"a\" }}x{{ end }}"}]`
	n.expect(t, "GET", "/config", "", 200, `{`+meta(v2, true)+`,"yaml":"password: <secret>\n",`+templates+`}`)
	n.expect(t, "GET", "/config/1", "", 200, `{`+meta(v1, false)+`,"yaml":"route: {}\n",`+templates+`}`)
	n.expect(t, "GET", "/config/9", "", 404, `{"error":"there is no version 9"}`)
	n.expect(t, "GET", "/config/x", "", 400, `{"error":"rev must be a version number","hint":"GET config/history lists them"}`)
	n.expect(t, "GET", "/config/history", "", 200, `{"versions":[{`+meta(v2, true)+`},{`+meta(v1, false)+`}]}`)
	n.expect(t, "GET", "/config/history?limit=1", "", 200, `{"versions":[{`+meta(v2, true)+`}]}`)
	for _, limit := range []string{"0", "-1", "1001", "x"} {
		n.expect(t, "GET", "/config/history?limit="+limit, "", 400, `{"error":"limit must be a number from 1 to 1000","hint":"the default is 100"}`)
	}
	n.fake.differingFile = "/etc/a.yml"
	n.expect(t, "GET", "/config", "", 200, `{`+meta(v2, true)+`,"differing_file":"/etc/a.yml","yaml":"password: <secret>\n",`+templates+`}`)
	if got := n.do("GET", "/config", "").Header().Get("ETag"); got != `"2"` {
		t.Errorf("ETag = %s, want \"2\"", got)
	}
}

func TestApplyConfig(t *testing.T) {
	n := newNode(t)
	n.fake.versions = []*model.ConfigVersion{version(1, "old: hunter2\n"), version(2, "new\n")}
	for _, method := range []string{"POST", "PUT"} {
		w := n.do(method, "/config", `{"yaml":"route: {}","templates":[{"name":"t","text":"x"}],"author":"ben","comment":"so","base_rev":2}`)
		v := n.fake.applied
		if w.Code != 200 || n.fake.base != 2 || string(v.YAML) != "route: {}" || v.Author != "ben" || v.Comment != "so" ||
			len(v.Templates) != 1 || v.SHA256 != v.Sum() {
			t.Errorf("%s: got %d %s, applied %+v on base %d; want the posted version on base 2", method, w.Code, w.Body, v, n.fake.base)
		}
		if want := fmt.Sprintf(`{"rev":3,"hash":%q,"active":true,"author":"ben","comment":"so","changed":[`, v.Hash()); !strings.HasPrefix(w.Body.String(), want) {
			t.Errorf("got %s, want %s", w.Body, want)
		}
	}
	n.do("POST", "/config", `{"from_rev":1}`)
	if string(n.fake.applied.YAML) != "old: hunter2\n" || len(n.fake.applied.Templates) != 1 || n.fake.applied.Rev != 0 {
		t.Errorf("from_rev 1: applied %+v, want the files of version 1", n.fake.applied)
	}
	n.do("POST", "/config", `{"yaml":"x"}`, "If-Match", `"2"`)
	if n.fake.base != 2 {
		t.Errorf("If-Match \"2\": base = %d, want 2", n.fake.base)
	}
	n.do("POST", "/config", `{"yaml":"x"}`, "If-Match", `*`)
	if n.fake.base != 2 { // the files that the request omits come from version 2
		t.Errorf("If-Match *: base = %d, want 2", n.fake.base)
	}
	for _, match := range []string{`"x"`, `"3"`} {
		if w := n.do("POST", "/config", `{"yaml":"x","base_rev":2}`, "If-Match", match); w.Code != 400 {
			t.Errorf("If-Match %s with base_rev 2: got %d %s, want 400", match, w.Code, w.Body)
		}
	}
}

func TestBadProposals(t *testing.T) {
	n := newNode(t)
	long := strings.Repeat("x", 5<<20)
	for body, want := range map[string]string{
		``:                                     "invalid JSON body",
		`{`:                                    "invalid JSON body",
		`null`:                                 "yaml is missing",
		`{}`:                                   "yaml is missing",
		`{"yaml":""}`:                          "yaml is missing",
		`{"yaml":1}`:                           "invalid JSON body",
		`{"yml":"x"}`:                          "invalid JSON body",
		`{"yaml":"x"} {}`:                      "unexpected data after the value",
		`{"yaml":"x","from_rev":1}`:            "from_rev excludes yaml",
		`{"from_rev":1}`:                       "there is no version 1",
		`{"yaml":"x","author":"` + long + `"}`: "author and comment are limited to 4 KiB each",
		`{"yaml":"x","templates":[{"text":"x"}]}`: "a template has no name",
	} {
		for _, target := range []string{"/config", "/config/check"} {
			w := n.do("POST", target, body)
			if w.Code != 400 && w.Code != 404 || !strings.Contains(w.Body.String(), want) {
				t.Errorf("%s %.60s: got %d %s, want %q", target, body, w.Code, w.Body, want)
			}
		}
	}
	if n.fake.applied != nil {
		t.Error("an invalid proposal was applied")
	}
}

func TestProblems(t *testing.T) {
	n := newNode(t)
	n.expect(t, "POST", "/config/check", `{"yaml":"x"}`, 200, `{"problems":[]}`)
	n.fake.problems = config.Problems{{File: "am.yml", Line: 3, Column: 5, Message: "no such receiver"}, {File: "t", Message: "bad"}}
	list := `"problems":[{"file":"am.yml","line":3,"column":5,"message":"no such receiver"},{"file":"t","message":"bad"}]`
	n.expect(t, "POST", "/config/check", `{"yaml":"x"}`, 200, `{`+list+`}`)
	n.fake.err = fmt.Errorf("apply: %w", &config.InvalidError{Problems: n.fake.problems})
	n.expect(t, "POST", "/config", `{"yaml":"x"}`, 422, `{"error":"the configuration has problems","hint":"fix the listed problems and try again",`+list+`}`)
	n.fake.err = &config.InvalidError{Problems: n.fake.problems, Node: "b"}
	n.expect(t, "POST", "/config", `{"yaml":"x"}`, 422, `{"error":"node b cannot load the configuration","hint":"fix the listed problems and try again",`+list+`}`)
}

func TestClusterErrors(t *testing.T) {
	for _, tc := range []struct {
		err    error
		status int
		want   string
	}{
		{fmt.Errorf("%w: hunter2", model.NoQuorum("b")), 503, `{"error":"` + model.NoQuorum("b").Message + `","hint":"` + model.NoQuorum("b").Hint + `"}`},
		{model.ErrConflict, 409, `{"error":"changed concurrently","hint":"read the current state and try again"}`},
		{model.Errorf(model.ErrConflict, "version 5 is active, not 2"), 409, `{"error":"version 5 is active, not 2","hint":"read the current state and try again"}`},
		{model.Errorf(model.ErrNotFound, "no node of this ID"), 404, `{"error":"no node of this ID"}`},
		{model.Errorf(model.ErrInvalid, "the last voter cannot be removed"), 422, `{"error":"the last voter cannot be removed"}`},
		{errors.New("hunter2"), 500, `{"error":"internal error","hint":"see the node's log"}`},
	} {
		n := newNode(t)
		n.fake.err = tc.err
		n.expect(t, "POST", "/config", `{"yaml":"x"}`, tc.status, tc.want)
		n.expect(t, "DELETE", "/raft/peers/x", "", tc.status, tc.want)
		w := n.do("POST", "/raft/transfer-leadership", "")
		if got := w.Header().Get("Retry-After") != ""; got != (tc.status == 503) {
			t.Errorf("%v: Retry-After = %q, want the header with status 503 only", tc.err, w.Header().Get("Retry-After"))
		}
	}
}

func TestMembers(t *testing.T) {
	n := newNode(t)
	for _, tc := range []struct{ method, target, body string }{
		{"DELETE", "/raft/peers/id-c", ""},
		{"DELETE", "/raft/peers/c?force=true", ""},
		{"POST", "/raft/transfer-leadership", ""},
		{"POST", "/raft/transfer-leadership", `{"id":"id-a"}`},
		{"POST", "/raft/leave", ""},
		{"POST", "/raft/leave?force=true", ""},
	} {
		w := n.do(tc.method, tc.target, tc.body)
		if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `"peers":[{`) {
			t.Errorf("%v: got %d %s, want 200 with the peers", tc, w.Code, w.Body)
		}
	}
	want := "[remove id-c false remove c true transfer  transfer id-a leave false leave true]"
	if got := fmt.Sprint(n.fake.memberCalls); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestListingProbesThePeers(t *testing.T) {
	n := newNode(t)
	n.do("GET", "/raft/peers", "")
	if len(n.fake.memberCalls) > 0 || n.fake.probes != 1 {
		t.Errorf("got membership changes %v and %d probes, want no changes and 1 probe", n.fake.memberCalls, n.fake.probes)
	}
}
