package doctor_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/httpapi/doctor"
)

func TestWait(t *testing.T) {
	rejected := func(at time.Time) []doctor.RejectedSender {
		return []doctor.RejectedSender{{Address: "10.0.0.9", Posts: 1, Last: at, Reason: "unknown_token"}}
	}
	earlier := rejected(now.Add(-time.Minute))
	for name, c := range map[string]struct {
		// The fields describe the node c. The other nodes accept alerts.
		accepts       bool
		anonymousRole string
		before, after []doctor.RejectedSender
		wantFailure   string
		wantSettled   bool
	}{
		"all accept":                  {accepts: true, wantSettled: true},
		"a sender may lack its token": {accepts: true, anonymousRole: "viewer"},
		"only earlier posts":          {wantFailure: "load balancer"},
		"refused":                     {after: rejected(now), wantFailure: "10.0.0.9 (an unknown token)"},
		"refused before the wait":     {before: earlier, after: earlier, wantFailure: "10.0.0.9 (an unknown token)"},
		"a second sender refused":     {accepts: true, before: earlier, after: rejected(now), wantFailure: "10.0.0.9 (an unknown token)"},
		"repaired before the wait":    {accepts: true, before: earlier, after: rejected(earlier[0].Last)},
	} {
		w := doctor.Wait{}
		first, second := healthyNodes(), healthyNodes()
		first[2].Rejected, second[2].Rejected = c.before, c.after
		second[2].Node.AnonymousRole = c.anonymousRole
		for i, n := range second {
			if i < 2 || c.accepts {
				n.Sources[0].Last = now
			}
		}
		if checks, isSettled := w.Diagnose(responses(first)); isSettled || doctor.ExitCode(checks) != 2 {
			t.Errorf("%s: the first round passes, want it to wait for a post", name)
		}
		checks, isSettled := w.Diagnose(responses(second))
		var failures string
		for _, check := range checks {
			if check.Result == doctor.Fail {
				failures += check.Node + ": " + check.Finding + "; " + check.Fix + "\n"
			}
		}
		if isSettled != c.wantSettled || (failures == "") != (c.wantFailure == "") || !strings.Contains(failures, c.wantFailure) || strings.Contains("\n"+failures, "\na: ") {
			t.Errorf("%s: got settled = %t and the failures %q, want %t and %q", name, isSettled, failures, c.wantSettled, c.wantFailure)
		}
	}
}

// A restored node is alone at first, and must not pass for the whole cluster.
func TestWaitForAbsentPeers(t *testing.T) {
	w := doctor.Wait{}
	w.Diagnose(responses(healthyNodes()))
	nodes := healthyNodes()
	for _, n := range nodes {
		n.Sources[0].Last, n.AbsentPeers = now, []string{"node4:9094 refuses connections"}
	}
	if checks, isSettled := w.Diagnose(responses(nodes)); isSettled || doctor.ExitCode(checks) != 2 {
		t.Errorf("got settled = %t and exit code %d, want a further round and a failure", isSettled, doctor.ExitCode(checks))
	}
}
