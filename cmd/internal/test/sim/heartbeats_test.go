package sim_test

import (
	"fmt"
	"testing"
	"time"
)

// TestHeartbeats checks I21. Prometheus posts its heartbeat alert to all nodes, and a job sends its
// heartbeats alternately to the first two running nodes.
func TestHeartbeats(t *testing.T) {
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		const pingInterval = 10 * time.Second
		s := newHomeSite(sim, fmt.Sprintf(`heartbeats: [{name: prom, matchers: [alertname=Watchdog], by: [region], after: %[1]s}, {name: job, after: %[1]s}]
pings: [{receiver: other, every: %[2]s}]`, gateTime, pingInterval))
		sim.rules = []*alertRule{{name: "Watchdog", region: "x"}}
		sim.toggle(sim.rules[0])
		s.startAll()
		lastAllDown, seconds := time.Now(), 0
		sim.everySecond = func() {
			up, pings := s.running(), sim.received("other", "TocsinPing", "firing")
			seconds++
			if len(up) == 0 {
				lastAllDown = time.Now()
			} else if seconds%5 == 0 {
				up[seconds/5%min(2, len(up))].call("POST", "/api/tocsin/v1/heartbeats/job", nil, nil)
			}
			if time.Since(lastAllDown) > 4*pingInterval && (len(pings) == 0 || time.Since(pings[len(pings)-1].At) > 4*pingInterval) {
				sim.violate("no ping arrived for more than four intervals")
			}
		}
		sim.advance(pingInterval + sim.randomDuration(pingInterval))
		s.injectFault()
		sim.advance(gateTime + sim.randomDuration(gateTime))
		s.heal()
		s.noAlerts = true
		quorum := s.injectFault()
		sim.advance(gateTime - repostInterval)
		if len(sim.received("team", "HeartbeatLost", "firing")) > 0 {
			sim.violate("I21: HeartbeatLost was notified before the heartbeat timed out")
		}
		sim.advance(sim.randomDuration(gateTime))
		s.heal()
		sim.awaitNotification("I21", gateTime+forwardTime, "team", "HeartbeatLost", "firing")
		sim.advance(2 * groupInterval)
		if lost := sim.received("team", "HeartbeatLost", "firing"); quorum && len(lost) > 1 || len(sim.received("team", "HeartbeatLost", "resolved")) > 0 {
			sim.violate("I21: HeartbeatLost was notified %d times; want once with a quorum, and no resolution before the next heartbeat", len(lost))
		}
		s.noAlerts = false
		sim.awaitNotification("I21", forwardTime, "team", "HeartbeatLost", "resolved")
	})
}
