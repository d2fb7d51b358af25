package sim_test

import (
	"fmt"
	"testing"
	"time"
)

// TestEscalations checks I22. One alert is acknowledged before the fault, and one is not.
func TestEscalations(t *testing.T) {
	t.Parallel()
	eachSeed(t, func(g *multiSite) {
		s := newHomeSite(g, fmt.Sprintf("receivers: {team: {escalate: [{after: %s, to: other}]}}", gateTime))
		s.startAll()
		g.rules = []*rule{{name: "acked", region: "x"}, {name: "ignored", region: "x"}}
		g.flip(g.rules[0])
		g.flip(g.rules[1])
		due := time.Now().Add(gateTime)
		g.advance(2*groupWait + g.upTo(gateTime/2))
		oneOf(g, s.machines).call("POST", "/api/tocsin/v1/acks", map[string]any{"by": "ann", "matchers": []string{"alertname=acked"}}, nil)
		g.advance(time.Second + g.upTo(time.Until(due)-time.Second))
		quorum := s.injectFault()
		if g.advance(time.Until(due)); len(g.received("other", "ignored", "firing")) > 0 {
			g.violate("I22: escalated before its time")
		}
		if len(s.running()) == 0 {
			s.startAll()
		}
		g.awaitNotification("I22", gateTime-groupInterval, "other", "ignored", "firing") // too short for a restarted timer
		g.advance(g.upTo(gateTime))
		s.heal()
		if n := len(g.received("other", "ignored", "firing")); quorum && n > 1 || len(g.received("other", "acked", "firing")) > 0 {
			g.violate("I22: escalated %d times, or after an acknowledgement", n)
		}
		g.flip(g.rules[1])
		g.awaitNotification("I22", forwardTime, "other", "ignored", "resolved")
	})
}
