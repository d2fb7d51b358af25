package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

const (
	partnerAfter = 15 * time.Second
	// takeOverTime is the I24 deadline: one group interval in each cluster, the wait for the
	// partner, and a claim's expiry.
	takeOverTime = 2*groupInterval + partnerAfter + 12*time.Second
	// exchangeTime is enough for a round trip to the partner.
	exchangeTime = 4 * time.Second
)

// newPartners starts the clusters "eu" and "us", each of which is the home of two alerts. The
// clocks of "us" are ahead by skew. extraLines are appended to tocsin.yml.
func newPartners(sim *multiSite, size int, skew time.Duration, extraLines ...string) (eu, us *site) {
	eu, us = sim.newSite("eu", size), sim.newSite("us", size)
	us.skew = skew
	for i, s := range sim.sites {
		partner := sim.sites[1-i]
		s.writeFile("alertmanager.yml", hookConfig)
		s.writeFile("token", "none yet")
		s.writeFile("tocsin.yml", fmt.Sprintf("partner: {name: %s, to: %s, home: [region=%q], after: %s, http_config: {authorization: {credentials_file: token}}}\n%s",
			partner.name, partner.urls(), s.name, partnerAfter, strings.Join(extraLines, "\n")))
		s.startAll()
		sim.rules = append(sim.rules, &alertRule{name: s.name + "1", region: s.name}, &alertRule{name: s.name + "2", region: s.name})
	}
	for i, s := range sim.sites {
		var token struct{ Secret string }
		s.machines[0].call("POST", "/api/tocsin/v1/tokens", map[string]string{"name": "partner", "role": "partner"}, &token)
		sim.sites[1-i].writeFile("token", token.Secret)
	}
	sim.advance(exchangeTime)
	return eu, us
}

// wantReceiverUpToDate checks that the last notification of each alert has its true state.
func (sim *multiSite) wantReceiverUpToDate(invariant string) {
	sim.t.Helper()
	fires := map[string]bool{}
	for _, m := range sim.sink.Accepted() {
		for _, a := range m.Message.Alerts {
			fires[a.Labels["alertname"]] = a.Status == "firing"
		}
	}
	for _, r := range sim.rules {
		if fires[r.name] != r.fires {
			sim.violate("%s: %s has firing=%v, but its last notification says the opposite", invariant, r.name, r.fires)
		}
	}
}

// partnerFault is a fault of site s.
type partnerFault struct {
	name string
	// noDuplicates is set if the fault must cause no duplicate, unless it begins during a send.
	noDuplicates bool
	inject       func(s, partner *site)
}

var partnerFaults = []partnerFault{
	{"is healthy", true, func(_, _ *site) {}},
	{"dies", true, func(s, _ *site) { s.killAll() }},
	{"loses a node", true, func(s, _ *site) { oneOf(s.sim, s.machines).kill() }},
	{"does not reach the receiver", true, func(s, _ *site) { s.dropPacketsTo(sinkIP) }},
	{"gets no alerts", false, func(s, _ *site) { s.noAlerts = true }},
	{"loses its quorum", false, func(s, _ *site) { s.dropPacketsTo(s.ips()...) }},
	{"reaches the partner, but is unreachable", false, func(s, _ *site) { s.apiBlocked.Store(true) }},
	{"cannot send packets to the partner", false, func(s, partner *site) { s.dropPacketsTo(partner.ips()...) }},
}

// runRound injects a fault, changes an alert of each site, and heals the fault.
func (sim *multiSite) runRound(f partnerFault, s, partner *site, duringSend bool) {
	before := len(sim.sink.Accepted())
	if duringSend {
		sim.toggle(oneOf(sim, sim.rules))
		sim.sink.Await(before+1, groupInterval)
	}
	sim.logf("%s %s", s.name, f.name)
	f.inject(s, partner)
	sim.advance(sim.randomDuration(2 * groupInterval))
	for _, r := range []*alertRule{oneOf(sim, sim.rules[:2]), oneOf(sim, sim.rules[2:])} {
		// A cluster that gets no updates still considers its alerts firing.
		if !s.noAlerts || !r.fires {
			sim.toggle(r)
		}
	}
	sim.advance(takeOverTime)
	sim.wantReceiverUpToDate("I24")

	sim.logf("heal")
	sim.net.Heal()
	s.noAlerts = false
	s.apiBlocked.Store(false)
	s.startAll()
	sim.advance(takeOverTime)
	sim.wantReceiverUpToDate("I24")
	if sent := len(sim.sink.Accepted()) - before; f.noDuplicates && !duringSend && sent != 2 {
		sim.violate("I24: got %d notifications for two changes, want 2", sent)
	}
}

// wantQuiescence checks that the clusters do not echo each other's changes (I18).
func (sim *multiSite) wantQuiescence() {
	sim.t.Helper()
	revisionSum := func() (sum uint64) {
		for _, s := range sim.sites {
			v := s.machines[0].node.Machine().View()
			sum += v.SilenceRev() + v.RecordRev()
			for e := range v.Entries() {
				sum += e.Rev
			}
		}
		return sum
	}
	before := revisionSum()
	sim.advance(exchangeTime)
	if revisionSum() != before {
		sim.violate("I18: the state keeps changing although there is no input")
	}
}

// TestPartners checks I24. Each seed runs half of the faults, so two consecutive seeds run all.
func TestPartners(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		newPartners(sim, 3, oneOf(sim, []time.Duration{0, 0, time.Hour, -time.Hour}))
		for _, n := range sim.rng.Perm(len(partnerFaults) / 2) {
			i := sim.rng.IntN(2)
			sim.runRound(partnerFaults[2*n+int(sim.seed%2)], sim.sites[i], sim.sites[1-i], sim.rng.IntN(3) == 0)
		}
		sim.wantQuiescence()
	})
}

// The home cluster dies before it can report its last notification to its partner, and the alert
// then returns to its previous state.
func TestPartnerDiesWithUnreportedMessage(t *testing.T) {
	runMultiSite(t, 1, func(sim *multiSite) {
		eu, _ := newPartners(sim, 1, 0)
		for range 2 { // the last notification is "firing" in the first round and "resolved" in the second
			eu.apiBlocked.Store(true)
			sim.toggle(sim.rules[0])
			sim.advance(groupInterval + time.Second)
			sim.wantReceiverUpToDate("I1")
			eu.killAll()
			sim.toggle(sim.rules[0])
			sim.advance(takeOverTime)
			sim.wantReceiverUpToDate("I24")

			eu.apiBlocked.Store(false)
			eu.startAll()
			sim.toggle(sim.rules[0])
			sim.advance(takeOverTime)
		}
	})
}

// While a cluster is down, one of its alerts resolves and another fires again.
func TestPartnerComesBackWithOldAlerts(t *testing.T) {
	runMultiSite(t, 1, func(sim *multiSite) {
		eu, _ := newPartners(sim, 1, 0)
		flip := func(rules ...*alertRule) {
			for _, r := range rules {
				sim.toggle(r)
			}
			sim.advance(takeOverTime)
		}
		flip(sim.rules[:2]...)
		flip(sim.rules[1])
		eu.killAll()
		flip(sim.rules[:2]...)
		before := len(sim.sink.Accepted())
		eu.noAlerts = true
		eu.startAll()
		sim.advance(takeOverTime)
		if !eu.fires(sim.rules[0]) || len(sim.sink.Accepted()) != before {
			sim.violate("I17: want the restarted cluster eu to keep its outdated alerts without notifying about them")
		}
	})
}

func TestPartnersShareSilences(t *testing.T) {
	runMultiSite(t, 1, func(sim *multiSite) {
		eu, us := newPartners(sim, 1, 0)
		id := eu.machines[0].silence("eu1")
		sim.advance(2 * time.Second)
		eu.killAll()
		sim.toggle(sim.rules[0])
		sim.advance(takeOverTime)
		if len(sim.sink.Accepted()) > 0 {
			sim.violate("a silence was lost with its cluster")
		}
		us.machines[0].call("DELETE", "/api/v2/silence/"+id, nil, nil)
		sim.advance(groupInterval)
		sim.wantReceiverUpToDate("I24")
		eu.startAll()
		sim.advance(takeOverTime)
		for _, s := range sim.sites {
			var got testkit.APISilence
			s.machines[0].call("GET", "/api/v2/silence/"+id, nil, &got)
			if got.Status.State != "expired" {
				sim.violate("the silence is %s in %s, want expired", got.Status.State, s.name)
			}
		}
		sim.wantQuiescence()
	})
}

// An acknowledgement applies in both clusters, and either can end it.
func TestPartnersShareAcks(t *testing.T) {
	runMultiSite(t, 1, func(sim *multiSite) {
		eu, _ := newPartners(sim, 1, 0)
		sim.toggle(sim.rules[0])
		wantAcks := func(n int) {
			sim.advance(exchangeTime)
			for _, s := range sim.sites {
				var got struct{ Acks []any }
				s.machines[0].call("GET", "/api/tocsin/v1/acks", nil, &got)
				if len(got.Acks) != n {
					sim.violate("%s has the acknowledgements %v, want %d", s.name, got.Acks, n)
				}
			}
			sim.wantQuiescence()
		}
		for _, endingSite := range sim.sites {
			var ack struct{ ID string }
			eu.machines[0].call("POST", "/api/tocsin/v1/acks", map[string]any{"by": "ann", "matchers": []string{"alertname=eu1"}}, &ack)
			wantAcks(1)
			endingSite.machines[0].call("DELETE", "/api/tocsin/v1/acks/"+ack.ID, nil, nil)
			wantAcks(0)
		}
	})
}

// Only the home cluster escalates. Each cluster sends its own pings, and never its partner's.
func TestPartnersEscalateOnceAndBothPing(t *testing.T) {
	runMultiSite(t, 1, func(sim *multiSite) {
		newPartners(sim, 1, 0, "receivers: {team: {escalate: [{after: 20s, to: leads}]}}", "pings: [{receiver: snitch, every: 10s}]")
		sim.toggle(sim.rules[0])
		sim.advance(time.Minute)
		got := map[string]int{}
		for _, a := range sim.sink.Accepted() {
			got[strings.TrimPrefix(a.Message.ExternalURL, "http://")+" "+a.Message.Receiver]++
		}
		if len(got) != 4 || got["eu team"] != 1 || got["eu leads"] != 1 || got["eu snitch"] < 6 || got["us snitch"] < 6 {
			sim.violate("I24: notifications by cluster and receiver = %v, want 1 from eu to team, 1 from eu to leads, and at least 6 pings from each cluster", got)
		}
	})
}
