package app_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

// The state records a lost quorum, and an acknowledgement that was ended meanwhile. A mere change of
// the leader is no loss.
func TestQuorumLossAndEndedAckAreRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestCluster(t, 3))
		s.fire("Down")
		time.Sleep(10 * time.Second)
		id := s.ack(s.nodes[0], "Down")
		for i, n := range s.nodes {
			s.partition(n, slices.Delete(slices.Clone(s.nodes), i, i+1))
			time.Sleep(20 * time.Second)
			s.net.Heal()
			time.Sleep(20 * time.Second)
		}
		if n := s.nodes[0].Machine().View().RecordCount(model.RecordQuorumLoss); n != 0 {
			t.Fatalf("%d quorum losses are recorded, although a majority was always connected", n)
		}

		from := time.Now()
		s.partition(s.nodes[0], s.nodes[1:])
		s.partition(s.nodes[1], s.nodes[2:])
		time.Sleep(time.Minute)
		if w := s.nodes[0].do(http.MethodDelete, "/api/tocsin/v1/acks/"+id, ""); w.Code != http.StatusOK || strings.Contains(w.Body.String(), id) {
			t.Fatalf("ending the acknowledgement = %d %s, want 200 and a list without it", w.Code, w.Body)
		}
		time.Sleep(30 * time.Second)
		const ongoing = "This node has had no quorum for"
		if got := s.nodes[0].do(http.MethodGet, "/api/tocsin/v1/report", "").Body.String(); !strings.Contains(got, ongoing) {
			t.Errorf("the report does not mention the missing quorum: %s", got)
		}
		until := time.Now()
		s.net.Heal()
		time.Sleep(30 * time.Second)

		for _, n := range s.nodes {
			records := slices.Collect(n.Machine().View().Records(model.RecordQuorumLoss))
			if len(records) != 1 {
				t.Fatalf("%s has %d quorum losses, want 1", n.ip, len(records))
			}
			loss, err := model.QuorumLossOf(records[0])
			if err != nil || loss.From.Time().Sub(from).Abs() > 3*time.Second || loss.Until.Time().Sub(until).Abs() > 20*time.Second {
				t.Errorf("the loss lasted from %s until %s (%v), want about %s until %s", loss.From.Time(), loss.Until.Time(), err, from, until)
			}
			if got := n.do(http.MethodGet, "/api/tocsin/v1/report", "").Body.String(); strings.Contains(got, ongoing) {
				t.Errorf("%s still reports a missing quorum: %s", n.ip, got)
			}
			got := n.do(http.MethodGet, "/api/tocsin/v1/why?filter=alertname%3DDown", "").Body.String()
			if !strings.Contains(got, "Acknowledged by ann") || !strings.Contains(got, "The acknowledgement by ann was ended") {
				t.Errorf("%s does not tell of the ended acknowledgement: %s", n.ip, got)
			}
			if w := n.do(http.MethodDelete, "/api/tocsin/v1/acks/"+id, ""); w.Code != http.StatusNotFound {
				t.Errorf("ending the acknowledgement again = %d, want 404", w.Code)
			}
		}
	})
}
