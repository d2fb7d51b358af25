package sim_test

import (
	"testing"
	"time"
)

// threeSites lists the nodes of each site.
var threeSites = [][]int{{0, 1}, {2, 3}, {4}}

// spreadOverSites adds one-way delays of 50, 75 and 100 ms between the sites.
func (s *site) spreadOverSites() {
	for i, nodes := range threeSites {
		for _, a := range nodes {
			for _, b := range threeSites[(i+1)%3] {
				s.net.Delay(s.machines[a].ip, s.machines[b].ip, time.Duration(50+25*i)*time.Millisecond)
			}
		}
	}
}

// wantOneNotification fires a new alert and expects one notification, at most limit after it is
// due.
func (g *multiSite) wantOneNotification(limit time.Duration) {
	g.t.Helper()
	before, name := len(g.sink.Accepted()), string(rune('a'+len(g.rules)))
	r := &rule{name: name, region: name}
	g.rules = append(g.rules, r)
	g.flip(r)
	g.advance(20 * time.Second)
	got := g.sink.Accepted()[before:]
	if len(got) != 1 || got[0].At.Sub(r.began) > groupWait+limit {
		g.violate("%d messages, want one within %v", len(got), limit)
	}
	g.logf("notified %v after it was due", got[0].At.Sub(r.began)-groupWait)
}

// TestThreeSites checks the claims of `tocsin help three-sites`. Each site is lost in turn,
// including the leader's.
func TestThreeSites(t *testing.T) {
	runMultiSite(t, 1, func(g *multiSite) {
		c := g.newSite("wide", 5)
		c.write("alertmanager.yml", hookConfig)
		c.spreadOverSites()
		c.startAll()
		heal := func() {
			g.net.Heal()
			c.spreadOverSites()
			c.startAll()
			g.advance(20 * time.Second)
		}
		heal()
		g.wantOneNotification(time.Second)
		for _, lost := range threeSites {
			for _, i := range lost {
				g.net.Split(c.ips()[i:i+1], c.ips()) // a site without power resets no connection
				c.machines[i].kill()
			}
			g.wantOneNotification(10 * time.Second)
			c.running()[0].wantQuorum()
			heal()
		}
		if got := len(g.sink.Accepted()); got != len(g.rules) {
			g.violate("%d messages about %d alerts", got, len(g.rules))
		}
		g.net.Split(c.ips()[:2], c.ips()[2:])
		g.flip(g.rules[0])
		g.advance(30 * time.Second)
		g.wantReceiverUpToDate("I1")
		c.machines[4].wantQuorum()
	})
}

// wantQuorum checks that a new silence is committed.
func (m *machine) wantQuorum() {
	id := m.silence("none")
	if _, ok := m.node.Machine().View().Silence(id); !ok {
		m.violate("%s has no quorum", m.ip)
	}
}
