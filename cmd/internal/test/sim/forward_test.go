package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

const (
	// forwardValid is how long a forwarded alert stays valid at the target without a refresh.
	forwardValid = 2 * time.Minute
	// forwardTime is the I1 deadline in these runs. It covers a group interval, a claim's expiry,
	// the wait for a quorum, and the turns of degraded senders.
	forwardTime = 35 * time.Second
)

// ring is two clusters that forward all alerts to each other. Prometheus posts to home.
type ring struct {
	sim          *multiSite
	home, target *site
	// outageEnds is when the last partition between the two ends.
	outageEnds time.Time
}

func newRing(sim *multiSite) *ring {
	r := &ring{sim: sim, home: sim.newSite("home", 3), target: sim.newSite("target", 1)}
	r.target.noAlerts = true
	sim.net.MarkReceiver(r.target.ips()[0])
	for i, s := range sim.sites {
		// The intervals are Alertmanager's defaults, which are far longer than forwardValid.
		s.writeFile("alertmanager.yml", "route: {receiver: next, group_by: [region], group_wait: 1s}\nreceivers: [{name: next}]\n")
		s.writeFile("tocsin.yml", fmt.Sprintf("receivers: {next: {forward: {to: %s, valid: %s}}}\n", sim.sites[1-i].urls(), forwardValid))
		s.startAll()
	}
	sim.rules = []*alertRule{{name: "steady", region: "x"}, {name: "a", region: "y"}, {name: "b", region: "y"}, {name: "c", region: "z"}}
	return r
}

// fires reports whether an alert is firing on the site's first node.
func (s *site) fires(r *alertRule) bool {
	var alerts []testkit.APIAlert
	s.machines[0].call("GET", "/api/v2/alerts", nil, &alerts)
	return slices.ContainsFunc(alerts, func(a testkit.APIAlert) bool { return a.Labels["alertname"] == r.name })
}

// checkTarget checks that the target has the true state of each alert in time (I23).
func (r *ring) checkTarget() {
	for _, a := range r.sim.rules {
		firesAtTarget, age := r.target.fires(a), time.Since(a.changed)
		reachable := time.Since(r.outageEnds) > forwardTime
		if firesAtTarget != a.fires && age > forwardTime && reachable || firesAtTarget && !a.fires && age > forwardTime+forwardValid {
			r.sim.violate("I23: %s has had firing=%v at home for %v, but firing=%v at the target", a.name, a.fires, age, firesAtTarget)
		}
	}
}

// injectFault injects a random fault, which the caller heals after the given duration.
func (r *ring) injectFault(duration time.Duration) {
	m := oneOf(r.sim, r.home.machines)
	switch r.sim.rng.IntN(6) {
	case 0:
		r.sim.logf("kill %s", m.host.ip)
		m.kill()
	case 1:
		r.sim.logf("restart all nodes")
		r.home.killAll()
		r.home.startAll()
	case 2:
		r.sim.logf("isolate every node")
		r.home.dropPacketsTo(r.home.ips()...)
	case 3:
		r.sim.logf("%s does not reach the target", m.host.ip)
		r.sim.net.Split([]string{m.host.ip}, r.target.ips())
	case 4:
		r.sim.logf("drop all packets to the target")
		r.home.dropPacketsTo(r.target.ips()...)
		r.outageEnds = time.Now().Add(duration)
	case 5:
		r.sim.logf("drop all packets from the target")
		r.target.dropPacketsTo(r.home.ips()...)
		r.outageEnds = time.Now().Add(duration)
	}
}

// TestForwarding checks I23. No outage lasts longer than half of forwardValid, so the alert that
// always fires at home must always fire at the target, too.
func TestForwarding(t *testing.T) {
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		r := newRing(sim)
		sim.toggle(sim.rules[0])
		sim.advance(groupInterval)
		sim.everySecond = func() {
			r.checkTarget()
			if !r.target.fires(sim.rules[0]) {
				sim.violate("I23: the steady alert stopped firing at the target")
			}
		}
		for range 5 {
			sim.toggle(oneOf(sim, sim.rules[1:]))
			sim.advance(sim.randomDuration(2 * groupWait))
			duration := sim.randomDuration(forwardValid / 2)
			r.injectFault(duration)
			sim.toggle(oneOf(sim, sim.rules[1:]))
			sim.advance(duration)
			sim.logf("heal")
			sim.net.Heal()
			r.home.startAll()
			sim.advance(forwardTime + sim.randomDuration(groupInterval))
		}
	})
}

// Silencing or acknowledging an alert does not resolve it at the target, and two clusters that
// forward to each other do not keep an alert firing after Prometheus stops posting it.
func TestForwardingMutedAlerts(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runMultiSite(t, 1, func(sim *multiSite) {
		r := newRing(sim)
		acked, silenced, late := sim.rules[0], sim.rules[1], sim.rules[2]
		wantFiring := func(when string, fires ...bool) {
			for i, a := range sim.rules[:3] {
				if r.target.fires(a) != fires[i] {
					sim.violate("%s: %s has firing=%v at the target, want %v", when, a.name, !fires[i], fires[i])
				}
			}
		}
		sim.toggle(acked)
		sim.toggle(silenced)
		sim.advance(groupInterval)
		m := r.home.machines[0]
		m.call("POST", "/api/tocsin/v1/acks", map[string]any{"by": "ann", "matchers": []string{"alertname=steady"}}, nil)
		m.silence(silenced.name)
		m.silence(late.name)
		sim.toggle(late)
		sim.advance(forwardValid + groupInterval)
		wantFiring("while muted", true, true, false)
		sim.toggle(silenced)
		sim.advance(forwardValid/12 + time.Second)
		wantFiring("resolved while silenced", true, false, false)
		r.home.noAlerts = true
		sim.advance(4*time.Minute + forwardTime)
		wantFiring("without Prometheus", false, false, false)
	})
}
