package sim_test

import (
	"fmt"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// gateTime is the heartbeat timeout and the escalation delay in these runs.
const gateTime = 30 * time.Second

// newHomeSite configures a three-node cluster whose receivers all notify the sink.
func newHomeSite(g *multiSite, tocsin string) *site {
	s := g.newSite("home", 3)
	s.write("alertmanager.yml", fmt.Sprintf(`route: {receiver: team, group_by: [alertname, heartbeat], group_wait: %s, group_interval: %s, repeat_interval: 12h}
receivers: [{name: team, webhook_configs: &sink [{url: "http://%s:80/"}]}, {name: other, webhook_configs: *sink}]
`, groupWait, groupInterval, sinkIP))
	s.write("tocsin.yml", tocsin)
	return s
}

// injectFault injects a random fault into the cluster, and reports whether all running nodes still
// have a quorum.
func (s *site) injectFault() (quorum bool) {
	i := s.rng.IntN(len(s.machines))
	m, others := s.machines[i], []*machine{s.machines[(i+1)%3], s.machines[(i+2)%3]}
	switch s.rng.IntN(6) {
	case 0:
		s.logf("kill %s", m.ip)
		m.kill()
		return true
	case 1:
		s.logf("the clock of %s is an hour wrong", m.ip)
		m.clockOffset.Store(int64(oneOf(s.multiSite, []time.Duration{-time.Hour, time.Hour})))
		return true
	case 2:
		s.logf("kill all but %s", m.ip)
		others[0].kill()
		others[1].kill()
	case 3:
		s.logf("kill all")
		s.killAll()
	case 4:
		s.logf("isolate every node")
		s.cutTo(s.ips()...)
	case 5:
		s.logf("%s is cut off", m.ip)
		s.net.Split([]string{m.ip}, []string{others[0].ip, others[1].ip})
	}
	return false
}

func (s *site) heal() {
	s.logf("heal")
	s.net.Heal()
	for _, m := range s.machines {
		m.clockOffset.Store(0)
	}
	s.startAll()
	s.advance(2 * groupInterval)
}

// received returns a receiver's notifications with the given alertname and status.
func (g *multiSite) received(receiver, name, status string) (all []testkit.Arrival) {
	for _, a := range g.sink.Accepted() {
		if m := a.Message; m.Receiver == receiver && m.Status == status && m.GroupLabels["alertname"] == name {
			all = append(all, a)
		}
	}
	return all
}

// awaitNotification advances time until a receiver has a matching notification.
func (g *multiSite) awaitNotification(rule string, limit time.Duration, receiver, name, status string) {
	for began := time.Now(); len(g.received(receiver, name, status)) == 0; g.advance(time.Second) {
		if time.Since(began) > limit {
			g.violate("%s: %s was not notified within %v that %s is %s", rule, receiver, limit, name, status)
		}
	}
}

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
