package sim_test

import (
	"fmt"
	"testing"
	"time"
)

// TestEscalations checks I22 with two alerts, of which only one is acknowledged before the fault.
func TestEscalations(t *testing.T) {
	t.Parallel()
	forEachSeed(t, func(sim *multiSite) {
		s := newHomeSite(sim, fmt.Sprintf("receivers: {team: {escalate: [{after: %s, to: other}]}}", gateTime))
		s.startAll()
		sim.rules = []*alertRule{{name: "acked", region: "x"}, {name: "ignored", region: "x"}}
		sim.toggle(sim.rules[0])
		sim.toggle(sim.rules[1])
		due := time.Now().Add(gateTime)
		sim.advance(2*groupWait + sim.randomDuration(gateTime/2))
		oneOf(sim, s.machines).call("POST", "/api/tocsin/v1/acks", map[string]any{"by": "ann", "matchers": []string{"alertname=acked"}}, nil)
		sim.advance(time.Second + sim.randomDuration(time.Until(due)-time.Second))
		quorum := s.injectFault()
		if sim.advance(time.Until(due)); len(sim.received("other", "ignored", "firing")) > 0 {
			sim.violate("I22: the alert was escalated before the escalation was due")
		}
		if len(s.running()) == 0 {
			s.startAll()
		}
		sim.awaitNotification("I22", gateTime-groupInterval, "other", "ignored", "firing") // shorter than gateTime, so that a timer that restarted would miss it
		sim.advance(sim.randomDuration(gateTime))
		s.heal()
		if n := len(sim.received("other", "ignored", "firing")); quorum && n > 1 || len(sim.received("other", "acked", "firing")) > 0 {
			sim.violate("I22: the ignored alert was escalated %d times; want once with a quorum, and no escalation of the acknowledged alert", n)
		}
		sim.toggle(sim.rules[1])
		sim.awaitNotification("I22", forwardTime, "other", "ignored", "resolved")
	})
}
