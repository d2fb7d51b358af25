package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

const (
	forwardValid = 2 * time.Minute
	// forwardTime is the I1 deadline in these runs. It covers a group interval, a claim's expiry,
	// the wait for a quorum, and the turns of degraded senders.
	forwardTime = 35 * time.Second
)

// ring is two clusters that forward all alerts to each other. Prometheus posts to home.
type ring struct {
	*multiSite
	home, target *site
	// outageEnds is when the last partition between the two ends.
	outageEnds time.Time
}

func newRing(g *multiSite) *ring {
	r := &ring{multiSite: g, home: g.newSite("home", 3), target: g.newSite("target", 1)}
	r.target.noAlerts = true
	g.net.ResetOnClose(r.target.ips()[0])
	for i, s := range g.sites {
		// The intervals are Alertmanager's defaults, far longer than valid.
		s.write("alertmanager.yml", "route: {receiver: next, group_by: [region], group_wait: 1s}\nreceivers: [{name: next}]\n")
		s.write("tocsin.yml", fmt.Sprintf("receivers: {next: {forward: {to: %s, valid: %s}}}\n", g.sites[1-i].urls(), forwardValid))
		s.startAll()
	}
	g.rules = []*rule{{name: "steady", region: "x"}, {name: "a", region: "y"}, {name: "b", region: "y"}, {name: "c", region: "z"}}
	return r
}

// fires reports whether an alert is firing on the site's first node.
func (s *site) fires(r *rule) bool {
	var alerts []testkit.APIAlert
	s.machines[0].call("GET", "/api/v2/alerts", nil, &alerts)
	return slices.ContainsFunc(alerts, func(a testkit.APIAlert) bool { return a.Labels["alertname"] == r.name })
}

// check checks I23.
func (r *ring) check() {
	for _, a := range r.rules {
		there, age := r.target.fires(a), time.Since(a.changed)
		reached := time.Since(r.outageEnds) > forwardTime
		if there != a.fires && age > forwardTime && reached || there && !a.fires && age > forwardTime+forwardValid {
			r.violate("I23: %s fires at home: %v for %v, and at the target: %v", a.name, a.fires, age, there)
		}
	}
}

// fault injects a random fault that will last for the given time.
func (r *ring) fault(lasts time.Duration) {
	m := oneOf(r.multiSite, r.home.machines)
	switch r.rng.IntN(6) {
	case 0:
		r.logf("kill %s", m.ip)
		m.kill()
	case 1:
		r.logf("restart all nodes")
		r.home.killAll()
		r.home.startAll()
	case 2:
		r.logf("isolate every node")
		r.home.cutTo(r.home.ips()...)
	case 3:
		r.logf("%s does not reach the target", m.ip)
		r.net.Split([]string{m.ip}, r.target.ips())
	case 4:
		r.logf("nothing gets to the target")
		r.home.cutTo(r.target.ips()...)
		r.outageEnds = time.Now().Add(lasts)
	case 5:
		r.logf("nothing comes from the target")
		r.target.cutTo(r.home.ips()...)
		r.outageEnds = time.Now().Add(lasts)
	}
}

// TestForwarding checks I23. No outage exceeds half of valid, so the alert that always fires must
// have no gap.
func TestForwarding(t *testing.T) {
	t.Parallel()
	eachSeed(t, func(g *multiSite) {
		r := newRing(g)
		g.flip(g.rules[0])
		g.advance(groupInterval)
		g.everySecond = func() {
			if r.check(); !r.target.fires(g.rules[0]) {
				g.violate("I23: a gap at the target")
			}
		}
		for range 5 {
			g.flip(oneOf(g, g.rules[1:]))
			g.advance(g.upTo(2 * groupWait))
			lasts := g.upTo(forwardValid / 2)
			r.fault(lasts)
			g.flip(oneOf(g, g.rules[1:]))
			g.advance(lasts)
			g.logf("heal")
			g.net.Heal()
			r.home.startAll()
			g.advance(forwardTime + g.upTo(groupInterval))
		}
	})
}

// Silences and acknowledgments resolve nothing at the target, and a ring keeps no alert alive.
func TestForwardingMutedAlerts(t *testing.T) {
	runMultiSite(t, 1, func(g *multiSite) {
		r := newRing(g)
		acked, silenced, late := g.rules[0], g.rules[1], g.rules[2]
		want := func(when string, fires ...bool) {
			for i, a := range g.rules[:3] {
				if r.target.fires(a) != fires[i] {
					g.violate("%s: %s fires at the target: %v", when, a.name, !fires[i])
				}
			}
		}
		g.flip(acked)
		g.flip(silenced)
		g.advance(groupInterval)
		m := r.home.machines[0]
		m.call("POST", "/api/tocsin/v1/acks", map[string]any{"by": "ann", "matchers": []string{"alertname=steady"}}, nil)
		m.silence(silenced.name)
		m.silence(late.name)
		g.flip(late)
		g.advance(forwardValid + groupInterval)
		want("while muted", true, true, false)
		g.flip(silenced)
		g.advance(forwardValid/12 + time.Second)
		want("resolved while silenced", true, false, false)
		r.home.noAlerts = true
		g.advance(4*time.Minute + forwardTime)
		want("without Prometheus", false, false, false)
	})
}
