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
				s.sim.net.Delay(s.machines[a].host.ip, s.machines[b].host.ip, time.Duration(50+25*i)*time.Millisecond)
			}
		}
	}
}

// wantOneNotification fires a new alert and expects one notification, at most limit after it is
// due.
func (sim *multiSite) wantOneNotification(limit time.Duration) {
	sim.t.Helper()
	before, name := len(sim.sink.Accepted()), string(rune('a'+len(sim.rules)))
	r := &alertRule{name: name, region: name}
	sim.rules = append(sim.rules, r)
	sim.toggle(r)
	sim.advance(20 * time.Second)
	got := sim.sink.Accepted()[before:]
	if len(got) != 1 || got[0].At.Sub(r.began) > groupWait+limit {
		sim.violate("got %d notifications, want one within %v", len(got), limit)
	}
	sim.logf("notified %v after it was due", got[0].At.Sub(r.began)-groupWait)
}

// TestThreeSites checks the statements in `tocsin help sites`. Each site is lost in turn,
// including the leader's.
func TestThreeSites(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runMultiSite(t, 1, func(sim *multiSite) {
		c := sim.newSite("wide", 5)
		c.writeFile("alertmanager.yml", hookConfig)
		c.spreadOverSites()
		c.startAll()
		heal := func() {
			sim.net.Heal()
			c.spreadOverSites()
			c.startAll()
			sim.advance(20 * time.Second)
		}
		heal()
		sim.wantOneNotification(time.Second)
		for _, lost := range threeSites {
			for _, i := range lost {
				sim.net.Split(c.ips()[i:i+1], c.ips()) // a site without power drops packets instead of resetting connections
				c.machines[i].kill()
			}
			sim.wantOneNotification(10 * time.Second)
			c.running()[0].wantQuorum()
			heal()
		}
		if got := len(sim.sink.Accepted()); got != len(sim.rules) {
			sim.violate("got %d notifications for %d alerts, want one each", got, len(sim.rules))
		}
		sim.net.Split(c.ips()[:2], c.ips()[2:])
		sim.toggle(sim.rules[0])
		sim.advance(30 * time.Second)
		sim.wantReceiverUpToDate("I1")
		c.machines[4].wantQuorum()
	})
}

// wantQuorum checks that a new silence is committed.
func (m *machine) wantQuorum() {
	id := m.silence("none")
	if _, ok := m.node.Machine().View().Silence(id); !ok {
		m.site.sim.violate("%s has no quorum", m.host.ip)
	}
}
