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
