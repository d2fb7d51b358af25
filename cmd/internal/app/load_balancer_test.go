package app_test

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

// A load balancer may send the request after a write to any node. Virtual time stands still between
// the response and the check, so no timer of Raft can have told the followers.
func TestWriteIsVisibleOnEveryNode(t *testing.T) {
	const api = "/api/tocsin/v1"
	for _, role := range []string{"leader", "follower"} {
		synctest.Test(t, func(t *testing.T) {
			s := newScenario(newTestCluster(t, 3))
			writer, followers := s.leader()
			if role == "follower" {
				writer = followers[0]
			}
			s.fire("Disk")
			id := s.silenceFor(writer, "Loud", time.Hour)
			backup := writer.mustDo(t, http.MethodGet, api+"/snapshot", "")
			time.Sleep(time.Minute)
			for _, w := range []writeRequest{
				{"create a silence", http.MethodPost, "/api/v2/silences", silenceJSON(), 200},
				{"extend in the web UI", http.MethodPost, "/silence-extend?by=1h&id=" + id, "", 303},
				{"expire a silence", http.MethodDelete, "/api/v2/silence/" + id, "", 200},
				{"restore a backup", http.MethodPost, api + "/snapshot/restore", backup, 200},
				{"acknowledge", http.MethodPost, api + "/acks", `{"matchers":["alertname=Disk"],"by":"ann"}`, 201},
				{"add a note", http.MethodPost, api + "/notes", `{"matchers":["alertname=Disk"],"by":"ann","text":"x"}`, 201},
				{"create a token", http.MethodPost, api + "/tokens", `{"name":"ci","role":"viewer"}`, 201},
				{"revoke a token", http.MethodDelete, api + "/tokens/ci", "", 200},
				{"create a join token", http.MethodPost, api + "/raft/tokens", `{}`, 201},
				{"apply a configuration", http.MethodPost, api + "/config", fmt.Sprintf(`{"yaml":%q}`, testConfig+"  - name: new\n"), 200},
			} {
				before := lastAuditedIndex(t, writer)
				got := writer.do(w.method, w.path, w.body)
				written := lastAuditedIndex(t, writer)
				if got.Code != w.want || written == before {
					t.Errorf("%s on the %s: status %d, want %d and a write: %.200s", w.name, role, got.Code, w.want, got.Body)
				}
				synctest.Wait()
				for _, n := range s.nodes {
					if applied := n.Machine().View().Index(); applied < written {
						t.Errorf("%s on the %s: %s has applied entry %d, want %d", w.name, role, n.ip, applied, written)
					}
				}
			}
		})
	}
}

// lastAuditedIndex returns the log index of a person's latest write. Automatic writes may follow it.
func lastAuditedIndex(t *testing.T, n *testNode) uint64 {
	t.Helper()
	entries, err := n.Machine().Audit(model.AuditQuery{Limit: 1})
	if err != nil || len(entries) != 1 {
		t.Fatalf("Audit() = %v, %v; want one entry", entries, err)
	}
	return entries[0].Index
}
