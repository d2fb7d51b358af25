package peers

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSteadyProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProbes()
		respondFor := func(d time.Duration) {
			for range d / probeInterval {
				p.recordResponse("n1", probeResponse{}, 0)
				time.Sleep(probeInterval)
			}
		}
		check := func(when string, want bool) {
			t.Helper()
			if v, _ := p.get("n1"); v.isSteady() != want {
				t.Errorf("%s: isSteady() = %v, want %v", when, !want, want)
			}
		}
		check("before the first response", false)
		respondFor(steadyAfter - probeInterval)
		check("after a few responses", false)
		respondFor(probeInterval)
		check("after enough responses", true)

		p.recordFailure("n1")
		respondFor(probeInterval)
		check("after a failed probe", false)
		respondFor(steadyAfter)
		check("long after a failed probe", true)

		time.Sleep(time.Second)
		check("while a response is overdue", false)
		respondFor(probeInterval)
		check("after a gap", false)
	})
}
