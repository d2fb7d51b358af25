package admin_test

import (
	"net/http"
	"strings"
	"testing"

	"tocsin/fsm/model"
)

func TestTokens(t *testing.T) {
	n := newNode(t)
	n.expect(t, "GET", "/tokens", "", 200, `{"tokens":[]}`)
	w := n.do("POST", "/tokens", `{"name":"ci","role":"ingest","ttl_seconds":60}`)
	if w.Code != http.StatusCreated || !strings.Contains(w.Body.String(), `"expires":"2026-11-21T02:04:04.567Z","secret":"tocsin_`) {
		t.Errorf("POST /tokens = %d %s, want 201 with the expiry and the secret", w.Code, w.Body)
	}
	if w := n.do("GET", "/tokens", ""); !strings.Contains(w.Body.String(), `"name":"ci","role":"ingest"`) || strings.Contains(w.Body.String(), "secret") {
		t.Errorf("GET /tokens = %s, want the token without its secret", w.Body)
	}
	if w := n.do("POST", "/tokens", `{"name":"ci","role":"admin"}`); w.Code != http.StatusConflict || !strings.Contains(w.Body.String(), `"hint"`) {
		t.Errorf("duplicate name: got %d %s, want 409 with a hint", w.Code, w.Body)
	}
	for _, body := range []string{
		``, `{}`, `{"name":"a"}`, `{"name":"a","role":"root"}`, `{"name":"a","role":"none"}`, `{"name":"","role":"admin"}`,
		`{"name":"a b","role":"admin"}`, `{"name":"a","role":"admin","ttl_seconds":-1}`, `{"name":"a","role":"admin","ttl_seconds":9223372036854775807}`,
		`{"name":"a","role":"admin","secret":"mine"}`,
	} {
		if w := n.do("POST", "/tokens", body); w.Code != http.StatusBadRequest {
			t.Errorf("POST /tokens %s = %d %s, want 400", body, w.Code, w.Body)
		}
	}
	n.expect(t, "DELETE", "/tokens/nobody", "", 404, `{"error":"no such token","hint":"GET tokens lists them"}`)
	n.expect(t, "DELETE", "/tokens/ci", "", 200, `{"tokens":[]}`)
	n.records.Fail = model.NoQuorum("")
	if w := n.do("POST", "/tokens", `{"name":"x","role":"admin"}`); w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" {
		t.Errorf("without a quorum: got %d %s, want 503 with Retry-After", w.Code, w.Body)
	}
}

func TestAudit(t *testing.T) {
	n := newNode(t)
	n.expect(t, "GET", "/audit", "", 200, `{"audit":[]}`)
	n.fake.auditEntries = []model.AuditEntry{{
		Seq: 3, Index: 9, Stamp: model.Millis(now.UnixMilli()), Who: model.Actor{Name: "token:ann", Address: "10.0.0.9"}, Node: "id-b",
		Action: "silence.create", Target: "5a", Outcome: "ok", Detail: "disk",
	}}
	n.expect(t, "GET", "/audit?who=ann&action=silence&target=5a&since=2026-01-02T03:04:05Z&until=2026-01-02T03:04:05.007%2B01:00&before=7&limit=3", "", 200,
		`{"audit":[{"seq":3,"at":"2026-11-21T02:03:04.567Z","who":"token:ann","from":"10.0.0.9","node":"id-b","node_name":"b","action":"silence.create","target":"5a","outcome":"ok","detail":"disk","index":9}]}`)
	want := model.AuditQuery{Who: "ann", Action: "silence", Target: "5a", Since: 1767323045000, Until: 1767319445007, Before: 7, Limit: 3}
	if n.fake.auditQuery != want {
		t.Errorf("audit query = %+v, want %+v", n.fake.auditQuery, want)
	}
	for _, bad := range []string{"limit=0", "limit=1001", "before=0", "before=x", "since=yesterday", "until=1"} {
		if w := n.do("GET", "/audit?"+bad, ""); w.Code != http.StatusBadRequest {
			t.Errorf("GET /audit?%s = %d %s, want 400", bad, w.Code, w.Body)
		}
	}
}
