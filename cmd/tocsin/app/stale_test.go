package app_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// write is a request and the status that a node with current state responds with.
type write struct {
	name, method, path, body string
	want                     int
}

// fallBehind partitions a follower and changes every kind of replicated state without it. It
// returns writes that the follower's own state would answer wrongly.
func fallBehind(s *story) (behind *labNode, writes []write) {
	const api = "/api/tocsin/v1"
	leader, followers := s.leader()
	behind = followers[0]
	must := func(method, path, body string) (id string) {
		s.t.Helper()
		w := leader.do(method, path, body)
		if w.Code >= 400 {
			s.t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
		}
		var created struct{ ID string }
		_ = json.Unmarshal(w.Body.Bytes(), &created) // not every response has an ID
		return created.ID
	}
	proposal := func(yaml string, base int) string { return fmt.Sprintf(`{"yaml":%q,"base_rev":%d}`, yaml, base) }
	s.fires("Disk")
	extended := s.silenceFor(leader, "Extended", 20*time.Second)
	time.Sleep(5 * time.Second)
	s.cutOff(behind, []*labNode{leader, followers[1]})

	must(http.MethodPost, "/silence-extend?by=2h&id="+extended, "")
	must(http.MethodPost, api+"/config", proposal(labConfig+"  - name: bad\n", 0))
	must(http.MethodPost, api+"/tokens", `{"name":"leaked","role":"viewer"}`)
	note := must(http.MethodPost, api+"/notes", `{"matchers":["alertname=Disk"],"by":"ann","text":"x"}`)
	uiNote := must(http.MethodPost, api+"/notes", `{"matchers":["alertname=Disk"],"by":"ann","text":"y"}`)
	ack := s.ack(leader, "Disk")
	silences := make([]string, 4)
	for i := range silences {
		silences[i] = s.silenceFor(leader, fmt.Sprint("Loud", i), 2*time.Hour)
	}
	update := strings.Replace(silenceJSON(), "{", fmt.Sprintf(`{"id":%q,`, silences[1]), 1)
	time.Sleep(30 * time.Second)
	return behind, []write{
		{"apply on the newer version", http.MethodPost, api + "/config", proposal(labConfig+"  - name: worse\n", 2), 200},
		{"roll back", http.MethodPost, api + "/config", proposal(labConfig, 0), 200},
		{"roll back to an unseen version", http.MethodPost, "/config-rollback?version=2", "", 303},
		{"plan a rollback", http.MethodPost, api + "/config/plan", proposal(labConfig, 0), 200},
		{"revoke a token", http.MethodDelete, api + "/tokens/leaked", "", 200},
		{"remove a note", http.MethodDelete, api + "/notes/" + note, "", 204},
		{"remove a note in the web UI", http.MethodPost, "/note-remove?note=" + uiNote, "", 303},
		{"end an acknowledgement", http.MethodDelete, api + "/acks/" + ack, "", 200},
		{"expire an extended silence", http.MethodDelete, "/api/v2/silence/" + extended, "", 200},
		{"expire a new silence", http.MethodDelete, "/api/v2/silence/" + silences[0], "", 200},
		{"update a new silence", http.MethodPost, "/api/v2/silences", update, 200},
		{"expire in the web UI", http.MethodPost, "/silence-expire?id=" + silences[2], "", 303},
		{"extend in the web UI", http.MethodPost, "/silence-extend?by=1h&id=" + silences[3], "", 303},
		{"consistent read", http.MethodGet, "/api/v2/silence/" + silences[3] + "?consistent=true", "", 200},
		{"reload an overruled file", http.MethodPost, "/-/reload", "", 409},
	}
}

// reconnect heals the partition, and returns when the node has a leader but not yet its entries.
func reconnect(s *story, behind *labNode) {
	leader, _ := s.leader()
	s.net.Heal()
	// The delay separates the first heartbeat from the entries that follow it.
	s.net.Delay(leader.ip, behind.ip, 200*time.Millisecond)
	for !behind.Cluster().Quorum().Held {
		time.Sleep(time.Millisecond)
	}
	if behind.Cluster().Status().Node.Applied == leader.Cluster().Status().Node.Applied {
		s.t.Fatal("the node is not behind")
	}
}

// TestWritesOnANodeThatIsBehind checks I14: without a quorum, no write is answered from stale state.
func TestWritesOnANodeThatIsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		behind, writes := fallBehind(newStory(newLab(t, 3)))
		for _, w := range writes {
			if got := behind.do(w.method, w.path, w.body); got.Code != http.StatusServiceUnavailable {
				t.Errorf("%s: status %d, want 503: %.200s", w.name, got.Code, got.Body)
			}
		}
	})
}

// TestWritesWaitForTheNodeToCatchUp sends each write at the moment when the partition heals.
func TestWritesWaitForTheNodeToCatchUp(t *testing.T) {
	for i, n := 0, 1; i < n; i++ {
		synctest.Test(t, func(t *testing.T) {
			s := newStory(newLab(t, 3))
			behind, writes := fallBehind(s)
			w := writes[i]
			n = len(writes)
			reconnect(s, behind)
			got := behind.do(w.method, w.path, w.body)
			if got.Code != w.want || strings.Contains(got.Body.String(), `"unchanged":true`) {
				t.Errorf("%s: status %d, want %d: %.200s", w.name, got.Code, w.want, got.Body)
			}
		})
	}
}

// TestReloadWithoutQuorum checks that a reload which cannot be confirmed fails,
// and that the same reload succeeds once the quorum is back.
func TestReloadWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(newLab(t, 3))
		n := s.nodes[0]
		s.cutOff(n, s.nodes[1:])
		time.Sleep(30 * time.Second)
		if err := n.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), "no quorum") {
			t.Errorf("reload without a quorum: %v", err)
		}
		s.net.Heal()
		time.Sleep(30 * time.Second)
		if err := n.Reload(t.Context()); err != nil {
			t.Errorf("reload with a quorum: %v", err)
		}
	})
}

func TestRevokedTokenOnANodeThatIsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(newLabOf(t, 3, secured))
		leader, followers := s.leader()
		behind := followers[0]
		leaked := behind.createToken(t, "tokens", `{"name":"leaked","role":"admin"}`)
		behind.createToken(t, "tokens", `{"name":"other","role":"admin"}`)
		s.cutOff(behind, []*labNode{leader, followers[1]})
		leader.mustDo(t, http.MethodDelete, "/api/tocsin/v1/tokens/leaked", "")
		time.Sleep(30 * time.Second)
		reconnect(s, behind)
		if got := behind.remote(http.MethodPost, "/api/tocsin/v1/raft/tokens", `{"ttl_seconds":600,"uses":1}`, leaked); got != http.StatusUnauthorized {
			t.Errorf("status %d, want 401", got)
		}
	})
}
