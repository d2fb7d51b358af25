package health_test

import (
	"testing"

	"tocsin/fsm/model"
	"tocsin/httpapi/health"
)

// A restarted node reaches the other voters a moment before it hears from the leader.
func TestSummarizeWithoutLeader(t *testing.T) {
	for reachable, want := range map[int]string{
		1: "no quorum: 1 of 3 voters reachable",
		2: "waiting for a leader: 2 of 3 voters reachable",
	} {
		var s model.Status
		s.Cluster.Enabled = true
		s.Cluster.Quorum.Voters, s.Cluster.Quorum.Reachable = 3, reachable
		if got := health.Summarize(s); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSummarizeBlockedMember(t *testing.T) {
	var s model.Status
	s.Cluster.Enabled, s.Cluster.Quorum.Held, s.Node.Blocked = true, true, "its move to cluster c2"
	if got, want := health.Summarize(s), "waiting for its move to cluster c2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
