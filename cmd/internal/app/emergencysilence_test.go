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
func (l *lab) silenceFor(n *labNode, alertname string, d time.Duration) string {
	l.t.Helper()
	now := time.Now()
	w := n.do(http.MethodPost, "/api/v2/silences", fmt.Sprintf(
		`{"matchers":[{"name":"alertname","value":%q,"isRegex":false}],"startsAt":%q,"endsAt":%q,"createdBy":"ann","comment":"loud"}`,
		alertname, now.Format(time.RFC3339Nano), now.Add(d).Format(time.RFC3339Nano)))
	var made struct {
		ID string `json:"silenceID"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &made); err != nil || w.Code != http.StatusOK {
		l.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
	}
	return made.ID
}

// ack acknowledges an alert at a node, and returns the acknowledgement's ID.
func (l *lab) ack(n *labNode, alertname string) string {
	l.t.Helper()
	w := n.do(http.MethodPost, "/api/tocsin/v1/acks", fmt.Sprintf(`{"matchers":["alertname=%s"],"by":"ann","comment":"on it"}`, alertname))
	var made struct {
		ID string `json:"id"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &made); err != nil || made.ID == "" {
		l.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
	}
	return made.ID
}

// silence returns a node's copy of a silence, or nil.
func (n *labNode) silence(id string) *silence {
	w := n.do(http.MethodGet, "/api/v2/silence/"+id, "")
	var s silence
	if w.Code != http.StatusOK || json.Unmarshal(w.Body.Bytes(), &s) != nil {
		return nil
	}
	return &s
}

// Without a quorum a silence takes effect on the reachable nodes, for at most an hour. The other
// nodes get it after the heal, and the audit log names its author.
func TestEmergencySilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newLab(t, 5))
		island, rest := s.nodes[:2], s.nodes[2:]
		for _, n := range island {
			s.partition(n, rest)
		}
		time.Sleep(30 * time.Second)

		id := s.silenceFor(island[0], "Loud", 4*time.Hour)
		latest := time.Now().Add(time.Hour)
		for _, n := range island {
			got := n.silence(id)
			if got == nil {
				t.Fatalf("%s does not know of the silence", n.ip)
			}
			if got.EndsAt.After(latest) || !strings.Contains(got.Comment, "loud (emergency silence") {
				t.Errorf("%s: ends at %s, want %s at the latest; comment %q", n.ip, got.EndsAt, latest, got.Comment)
			}
		}
		if rest[0].silence(id) != nil {
			t.Error("the silence crossed the partition")
		}
		s.fire("Loud")
		s.fire("Other")
		time.Sleep(time.Second)
		acked := s.ack(island[1], "Other")
		if got := island[0].do(http.MethodGet, "/api/tocsin/v1/acks", "").Body.String(); !strings.Contains(got, acked) {
			t.Errorf("%s does not know of the acknowledgement %s: %s", island[0].ip, acked, got)
		}
		time.Sleep(time.Minute)
		s.wantNotified("Loud", "firing", 1, 1) // by the nodes that do not know of the silence
		s.wantNotified("Other", "firing", 2, 2)

		ended := s.silenceFor(island[1], "Short", time.Hour)
		if w := island[0].do(http.MethodDelete, "/api/v2/silence/"+ended, ""); w.Code != http.StatusOK {
			t.Errorf("expire: %d %s", w.Code, w.Body)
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
		entries, err := rest[0].Machine().Audit(model.AuditQuery{Action: "silence.create", Limit: 10})
		if err != nil || len(entries) != 1 || entries[0].Target != id || !strings.Contains(entries[0].Detail, "created by ann") {
			t.Errorf("audit: %+v, %v; want the silence %s once", entries, err, id)
		}
	})
}

// Without a quorum, a silence with more than an hour left can be edited, but not extended.
func TestLongSilenceWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newLab(t, 3))
		n := s.nodes[0]
		id := s.silenceFor(n, "Loud", 4*time.Hour)
		s.partition(n, s.nodes[1:])
		time.Sleep(30 * time.Second)
		end := n.silence(id).EndsAt
		var edit map[string]any
		if err := json.Unmarshal(n.do(http.MethodGet, "/api/v2/silence/"+id, "").Body.Bytes(), &edit); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			by      time.Duration
			code    int
			comment string
		}{{2 * time.Hour, http.StatusServiceUnavailable, "loud"}, {0, http.StatusOK, "edited"}} {
			edit["endsAt"], edit["comment"] = end.Add(c.by), "edited"
			body, err := json.Marshal(edit)
			if err != nil {
				t.Fatal(err)
			}
			w := n.do(http.MethodPost, "/api/v2/silences", string(body))
			if got := n.silence(id); w.Code != c.code || got.Comment != c.comment || !got.EndsAt.Equal(end) {
				t.Errorf("extend by %s: %d %s, then %+v", c.by, w.Code, w.Body, got)
			}
		}
	})
}

// acked reports whether a node lists an acknowledgement.
func (n *labNode) acked(id string) bool {
	return strings.Contains(n.do(http.MethodGet, "/api/tocsin/v1/acks", "").Body.String(), id)
}

// An acknowledgement that was made without a quorum stays ended, both on the node where it was made
// and on a node that missed its end.
func TestEndedAckStaysEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newLab(t, 5))
		a, b, rest := s.nodes[0], s.nodes[1], s.nodes[2:]
		s.partition(a, rest)
		s.partition(b, rest)
		time.Sleep(30 * time.Second)
		s.fire("One")
		s.fire("Two")
		time.Sleep(time.Second)
		end := func(n *labNode, id string) {
			t.Helper()
			if w := n.do(http.MethodDelete, "/api/tocsin/v1/acks/"+id, ""); w.Code != http.StatusOK {
				t.Fatalf("end at %s: %d %s", n.ip, w.Code, w.Body)
			}
		}

		one := s.ack(a, "One")
		end(b, one)
		if a.acked(one) || b.acked(one) {
			t.Error("without a quorum, the end did not count")
		}

		two := s.ack(a, "Two")
		s.net.Heal()
		s.partition(b, append([]*labNode{a}, rest...))
		waitFor(t, time.Minute, "the cluster has the acknowledgement", func() bool { return rest[0].acked(two) })
		end(rest[0], two)
		s.net.Heal()
		time.Sleep(time.Minute)
		for _, n := range s.nodes {
			if n.acked(one) || n.acked(two) {
				t.Errorf("at %s an ended acknowledgement is back", n.ip)
			}
		}
	})
}

// A silence that is created on a removed node has no effect on the cluster.
func TestRemovedNodeSilencesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabWith(t, 3, withTLS)
		leader, others := l.leader()
		gone := others[0]
		l.remove(leader, gone)
		time.Sleep(time.Minute)
		now := time.Now()
		w := gone.do(http.MethodPost, "/api/v2/silences", fmt.Sprintf(
			`{"matchers":[{"name":"alertname","value":".+","isRegex":true}],"startsAt":%q,"endsAt":%q,"createdBy":"eve","comment":"all"}`,
			now.Format(time.RFC3339Nano), now.Add(time.Hour).Format(time.RFC3339Nano)))
		if w.Code == http.StatusOK {
			t.Log("the removed node accepted the silence locally")
		}
		time.Sleep(2 * time.Minute)
		for _, n := range []*labNode{leader, others[1]} {
			if got := n.do(http.MethodGet, "/api/v2/silences", "").Body.String(); strings.Contains(got, "eve") {
				t.Errorf("%s has the silence: %s", n.ip, got)
			}
		}
	})
}
