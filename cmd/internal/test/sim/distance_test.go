package sim_test

import (
	"testing"
	"time"
)

// threeSites are the nodes of each site.
var threeSites = [][]int{{0, 1}, {2, 3}, {4}}

// spreadOverSites puts 50, 75 and 100 ms between the sites, each way.
func (s *site) spreadOverSites() {
	for i, nodes := range threeSites {
		for _, a := range nodes {
			for _, b := range threeSites[(i+1)%3] {
				s.net.Delay(s.machines[a].ip, s.machines[b].ip, time.Duration(50+25*i)*time.Millisecond)
			}
		}
	}
}

// notifiesOnce wants one message about a new alert, no later than limit after it is due.
func (g *globe) notifiesOnce(limit time.Duration) {
	g.t.Helper()
	before, name := len(g.sink.Accepted()), string(rune('a'+len(g.rules)))
	r := &rule{name: name, region: name}
	g.rules = append(g.rules, r)
	g.flip(r)
	g.pass(20 * time.Second)
	got := g.sink.Accepted()[before:]
	if len(got) != 1 || got[0].At.Sub(r.began) > groupWait+limit {
		g.violate("%d messages, want one within %v", len(got), limit)
	}
	g.note("notified %v after it was due", got[0].At.Sub(r.began)-groupWait)
}

// What `tocsin help three-sites` promises. Each site is lost in turn, so the leader is, too.
func TestThreeSites(t *testing.T) {
	onGlobe(t, 1, func(g *globe) {
		c := g.newSite("wide", 5)
		c.write("alertmanager.yml", hookConfig)
		c.spreadOverSites()
		c.startAll()
		heal := func() {
			g.net.Heal()
			c.spreadOverSites()
			c.startAll()
			g.pass(20 * time.Second)
		}
		heal()
		g.notifiesOnce(time.Second)
		for _, lost := range threeSites {
			for _, i := range lost {
				g.net.Split(c.ips()[i:i+1], c.ips()) // a site without power resets no connection
				c.machines[i].kill()
			}
			g.notifiesOnce(10 * time.Second)
			c.running()[0].agrees()
			heal()
		}
		if got := len(g.sink.Accepted()); got != len(g.rules) {
			g.violate("%d messages about %d alerts", got, len(g.rules))
		}
		g.net.Split(c.ips()[:2], c.ips()[2:])
		g.flip(g.rules[0])
		g.pass(30 * time.Second)
		g.believesTruth("I1")
		c.machines[4].agrees()
	})
}

// agrees wants a silence to get into the log.
func (m *machine) agrees() {
	id := m.silence("none")
	if _, ok := m.node.Machine().View().Silence(id); !ok {
		m.violate("%s has no quorum", m.ip)
	}
}
