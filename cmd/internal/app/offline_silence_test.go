package app_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

// silence is a silence in Alertmanager's API.
type silence struct {
	ID      string    `json:"id"`
	EndsAt  time.Time `json:"endsAt"`
	Comment string    `json:"comment"`
}

// silenceFor asks a node to silence an alert, and returns the silence's ID.
func (tc *testCluster) silenceFor(n *testNode, alertname string, d time.Duration) string {
	tc.t.Helper()
	now := time.Now()
	w := n.do(http.MethodPost, "/api/v2/silences", fmt.Sprintf(
		`{"matchers":[{"name":"alertname","value":%q,"isRegex":false}],"startsAt":%q,"endsAt":%q,"createdBy":"ann","comment":"loud"}`,
		alertname, now.Format(time.RFC3339Nano), now.Add(d).Format(time.RFC3339Nano)))
	var created struct {
		ID string `json:"silenceID"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &created); err != nil || w.Code != http.StatusOK {
		tc.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
	}
	return created.ID
}

// ack acknowledges an alert at a node, and returns the acknowledgement's ID.
func (tc *testCluster) ack(n *testNode, alertname string) string {
	tc.t.Helper()
	w := n.do(http.MethodPost, "/api/tocsin/v1/acks", fmt.Sprintf(`{"matchers":["alertname=%s"],"by":"ann","comment":"on it"}`, alertname))
	var created struct {
		ID string `json:"id"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &created); err != nil || created.ID == "" {
		tc.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
	}
	return created.ID
}

// silence returns a node's copy of a silence, or nil.
func (n *testNode) silence(id string) *silence {
	w := n.do(http.MethodGet, "/api/v2/silence/"+id, "")
	var s silence
	if w.Code != http.StatusOK || json.Unmarshal(w.Body.Bytes(), &s) != nil {
		return nil
	}
	return &s
}

// Without a quorum a silence takes effect on the reachable nodes. The other nodes get it after the
// heal, with the same end, and the audit log names its author.
func TestSilenceWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestCluster(t, 5))
		minority, majority := s.nodes[:2], s.nodes[2:]
		for _, n := range minority {
			s.partition(n, majority)
		}
		time.Sleep(30 * time.Second)

		end := time.Now().Add(4 * time.Hour).Truncate(time.Millisecond)
		id := s.silenceFor(minority[0], "Loud", 4*time.Hour)
		for _, n := range minority {
			got := n.silence(id)
			if got == nil {
				t.Fatalf("%s does not know of the silence", n.ip)
			}
			if !got.EndsAt.Equal(end) || got.Comment != "loud" {
				t.Errorf("%s: silence = %+v, want it to end at %s, with its own comment", n.ip, got, end)
			}
		}
		if majority[0].silence(id) != nil {
			t.Error("the silence crossed the partition")
		}
		s.fire("Loud")
		s.fire("Other")
		time.Sleep(time.Second)
		acked := s.ack(minority[1], "Other")
		if got := minority[0].do(http.MethodGet, "/api/tocsin/v1/acks", "").Body.String(); !strings.Contains(got, acked) {
			t.Errorf("%s does not know of the acknowledgement %s: %s", minority[0].ip, acked, got)
		}
		time.Sleep(time.Minute)
		s.wantNotified("Loud", "firing", 1, 1) // by the nodes that do not know of the silence
		s.wantNotified("Other", "firing", 2, 2)

		ended := s.silenceFor(minority[1], "Short", time.Hour)
		if w := minority[0].do(http.MethodDelete, "/api/v2/silence/"+ended, ""); w.Code != http.StatusOK {
			t.Errorf("expiring a silence without a quorum = %d %s, want 200", w.Code, w.Body)
		}
		s.net.Heal()
		waitFor(t, time.Minute, "all nodes have the silences", func() bool {
			for _, n := range s.nodes {
				if _, ok := n.Machine().View().Silence(id); !ok {
					return false
				}
				if _, ok := n.Machine().View().Record(model.RecordAck, acked); !ok {
					return false
				}
				if e, ok := n.Machine().View().Silence(ended); !ok || e.State(model.Millis(time.Now().UnixMilli())) != model.SilenceExpired {
					return false
				}
			}
			return true
		})
		time.Sleep(time.Minute)
		if got := majority[0].silence(id); !got.EndsAt.Equal(end) {
			t.Errorf("after the heal, the silence ends at %s, want %s", got.EndsAt, end)
		}
		// The creation of the expired silence is audited only if it was in transit at the heal.
		entries, err := majority[0].Machine().Audit(model.AuditQuery{Action: "silence.create", Target: id, Limit: 10})
		if err != nil || len(entries) != 1 || !strings.Contains(entries[0].Detail, "created by ann") {
			t.Errorf("audit: %+v, %v; want the silence %s once", entries, err, id)
		}
	})
}

// listsAck reports whether a node lists an acknowledgement.
func (n *testNode) listsAck(id string) bool {
	return strings.Contains(n.do(http.MethodGet, "/api/tocsin/v1/acks", "").Body.String(), id)
}

// An acknowledgement that was made without a quorum does not come back after it has been ended:
// neither from the node where it was made, nor from a node that missed its end.
func TestEndedAckStaysEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestCluster(t, 5))
		a, b, majority := s.nodes[0], s.nodes[1], s.nodes[2:]
		s.partition(a, majority)
		s.partition(b, majority)
		time.Sleep(30 * time.Second)
		s.fire("One")
		s.fire("Two")
		time.Sleep(time.Second)
		end := func(n *testNode, id string) {
			t.Helper()
			if w := n.do(http.MethodDelete, "/api/tocsin/v1/acks/"+id, ""); w.Code != http.StatusOK {
				t.Fatalf("ending the acknowledgement on %s = %d %s, want 200", n.ip, w.Code, w.Body)
			}
		}

		one := s.ack(a, "One")
		end(b, one)
		if a.listsAck(one) || b.listsAck(one) {
			t.Error("an acknowledgement that was ended without a quorum is still listed")
		}

		two := s.ack(a, "Two")
		s.net.Heal()
		s.partition(b, append([]*testNode{a}, majority...))
		waitFor(t, time.Minute, "the cluster has the acknowledgement", func() bool { return majority[0].listsAck(two) })
		end(majority[0], two)
		s.net.Heal()
		time.Sleep(time.Minute)
		for _, n := range s.nodes {
			if n.listsAck(one) || n.listsAck(two) {
				t.Errorf("%s lists an ended acknowledgement again", n.ip)
			}
		}
	})
}

// A silence that is created on a removed node has no effect on the cluster.
func TestRemovedNodeSilencesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		leader, followers := tc.leader()
		removed := followers[0]
		tc.remove(leader, removed)
		time.Sleep(time.Minute)
		now := time.Now()
		w := removed.do(http.MethodPost, "/api/v2/silences", fmt.Sprintf(
			`{"matchers":[{"name":"alertname","value":".+","isRegex":true}],"startsAt":%q,"endsAt":%q,"createdBy":"eve","comment":"all"}`,
			now.Format(time.RFC3339Nano), now.Add(time.Hour).Format(time.RFC3339Nano)))
		if w.Code == http.StatusOK {
			t.Log("the removed node accepted the silence locally")
		}
		time.Sleep(2 * time.Minute)
		for _, n := range []*testNode{leader, followers[1]} {
			if got := n.do(http.MethodGet, "/api/v2/silences", "").Body.String(); strings.Contains(got, "eve") {
				t.Errorf("%s has the silence from the removed node: %s", n.ip, got)
			}
		}
	})
}
