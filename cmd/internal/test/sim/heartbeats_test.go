package sim_test

import (
	"fmt"
	"testing"
	"time"
)

// TestHeartbeats checks I21. Prometheus posts to all nodes, and a job alternates between the first
// two running nodes.
func TestHeartbeats(t *testing.T) {
	t.Parallel()
	eachSeed(t, func(g *multiSite) {
		const every = 10 * time.Second
		s := newHomeSite(g, fmt.Sprintf(`heartbeats: [{name: prom, matchers: [alertname=Watchdog], by: [region], after: %[1]s}, {name: job, after: %[1]s}]
pings: [{receiver: other, every: %[2]s}]`, gateTime, every))
		g.rules = []*rule{{name: "Watchdog", region: "x"}}
		g.flip(g.rules[0])
		s.startAll()
		ran, seconds := time.Now(), 0
		g.everySecond = func() {
			up, pings := s.running(), g.received("other", "TocsinPing", "firing")
			if seconds++; len(up) == 0 {
				ran = time.Now()
			} else if seconds%5 == 0 {
				up[seconds/5%min(2, len(up))].call("POST", "/api/tocsin/v1/heartbeats/job", nil, nil)
			}
			if time.Since(ran) > 4*every && (len(pings) == 0 || time.Since(pings[len(pings)-1].At) > 4*every) {
				g.violate("three pings are missing")
			}
		}
		g.advance(every + g.upTo(every))
		s.injectFault()
		g.advance(gateTime + g.upTo(gateTime))
		s.heal()
		s.noAlerts = true
		quorum := s.injectFault()
		g.advance(gateTime - resendInterval)
		if len(g.received("team", "HeartbeatLost", "firing")) > 0 {
			g.violate("I21: a false loss")
		}
		g.advance(g.upTo(gateTime))
		s.heal()
		g.awaitNotification("I21", gateTime+forwardTime, "team", "HeartbeatLost", "firing")
		g.advance(2 * groupInterval)
		if lost := g.received("team", "HeartbeatLost", "firing"); quorum && len(lost) > 1 || len(g.received("team", "HeartbeatLost", "resolved")) > 0 {
			g.violate("I21: notified %d times, or resolved without a beat", len(lost))
		}
		s.noAlerts = false
		g.awaitNotification("I21", forwardTime, "team", "HeartbeatLost", "resolved")
	})
}
