package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
)

const (
	partnerAfter = 15 * time.Second
	// takeOverTime is the I24 deadline: one group interval in each cluster, the wait for the
	// partner, and a claim's expiry.
	takeOverTime = 2*groupInterval + partnerAfter + 12*time.Second
	// exchangeTime is enough for a round trip to the partner.
	exchangeTime = 4 * time.Second
)

// newPartners starts the clusters eu and us, each the home of two alerts. The clocks of us are
// ahead by skew. more holds extra lines for tocsin.yml.
func newPartners(g *multiSite, size int, skew time.Duration, more ...string) (eu, us *site) {
	eu, us = g.newSite("eu", size), g.newSite("us", size)
	us.skew = skew
	for i, s := range g.sites {
		other := g.sites[1-i]
		s.write("alertmanager.yml", hookConfig)
		s.write("token", "none yet")
		s.write("tocsin.yml", fmt.Sprintf("partner: {name: %s, to: %s, home: [region=%q], after: %s, http_config: {authorization: {credentials_file: token}}}\n%s",
			other.name, other.urls(), s.name, partnerAfter, strings.Join(more, "\n")))
		s.startAll()
		g.rules = append(g.rules, &rule{name: s.name + "1", region: s.name}, &rule{name: s.name + "2", region: s.name})
	}
	for i, s := range g.sites {
		var token struct{ Secret string }
		s.machines[0].call("POST", "/api/tocsin/v1/tokens", map[string]string{"name": "partner", "role": "partner"}, &token)
		g.sites[1-i].write("token", token.Secret)
	}
	g.advance(exchangeTime)
	return eu, us
}

// wantReceiverUpToDate checks that the last notification of each alert has its true state.
func (g *multiSite) wantReceiverUpToDate(invariant string) {
	g.t.Helper()
	fires := map[string]bool{}
	for _, m := range g.sink.Accepted() {
		for _, a := range m.Message.Alerts {
			fires[a.Labels["alertname"]] = a.Status == "firing"
		}
	}
	for _, r := range g.rules {
		if fires[r.name] != r.fires {
			g.violate("%s: %s fires: %v, but its last notification differs", invariant, r.name, r.fires)
		}
	}
}

// partnerFault is a fault of site s.
type partnerFault struct {
	name string
	// once is set if the fault must cause no duplicate, unless it begins during a send.
	once bool
	do   func(s, other *site)
}

var partnerFaults = []partnerFault{
	{"is healthy", true, func(_, _ *site) {}},
	{"dies", true, func(s, _ *site) { s.killAll() }},
	{"loses a node", true, func(s, _ *site) { oneOf(s.multiSite, s.machines).kill() }},
	{"does not reach the receiver", true, func(s, _ *site) { s.cutTo(sinkIP) }},
	{"gets no alerts", false, func(s, _ *site) { s.noAlerts = true }},
	{"loses its quorum", false, func(s, _ *site) { s.cutTo(s.ips()...) }},
	{"reaches the partner, but is unreachable", false, func(s, _ *site) { s.apiBlocked.Store(true) }},
	{"gets no packet to the partner", false, func(s, other *site) { s.cutTo(other.ips()...) }},
}

// runRound injects a fault, changes an alert of each site, and heals the fault.
func (g *multiSite) runRound(f partnerFault, s, other *site, duringSend bool) {
	before := len(g.sink.Accepted())
	if duringSend {
		g.flip(oneOf(g, g.rules))
		g.sink.Await(before+1, groupInterval)
	}
	g.logf("%s %s", s.name, f.name)
	f.do(s, other)
	g.advance(g.upTo(2 * groupInterval))
	for _, r := range []*rule{oneOf(g, g.rules[:2]), oneOf(g, g.rules[2:])} {
		// A cluster that gets no updates still considers its alerts firing.
		if !s.noAlerts || !r.fires {
			g.flip(r)
		}
	}
	g.advance(takeOverTime)
	g.wantReceiverUpToDate("I24")

	g.logf("heal")
	g.net.Heal()
	s.noAlerts = false
	s.apiBlocked.Store(false)
	s.startAll()
	g.advance(takeOverTime)
	g.wantReceiverUpToDate("I24")
	if sent := len(g.sink.Accepted()) - before; f.once && !duringSend && sent != 2 {
		g.violate("I24: %d messages about two changes", sent)
	}
}

// wantQuiescence checks that the clusters do not echo each other's changes (I18).
func (g *multiSite) wantQuiescence() {
	g.t.Helper()
	index := func() (sum uint64) {
		for _, s := range g.sites {
			v := s.machines[0].node.Machine().View()
			sum += v.SilenceRev() + v.RecordRev()
			for e := range v.Entries() {
				sum += e.Rev
			}
		}
		return sum
	}
	before := index()
	if g.advance(exchangeTime); index() != before {
		g.violate("I18: the state changes while nothing happens")
	}
}

// TestPartners checks I24. Each seed runs half of the faults, so two consecutive seeds run all.
func TestPartners(t *testing.T) {
	t.Parallel()
	eachSeed(t, func(g *multiSite) {
		newPartners(g, 3, oneOf(g, []time.Duration{0, 0, time.Hour, -time.Hour}))
		for _, n := range g.rng.Perm(len(partnerFaults) / 2) {
			i := g.rng.IntN(2)
			g.runRound(partnerFaults[2*n+int(g.seed%2)], g.sites[i], g.sites[1-i], g.rng.IntN(3) == 0)
		}
		g.wantQuiescence()
	})
}

// The home cluster dies before it can report its last message, and the alert changes back.
func TestPartnerDiesWithUnreportedMessage(t *testing.T) {
	runMultiSite(t, 1, func(g *multiSite) {
		eu, _ := newPartners(g, 1, 0)
		for range 2 { // the last message is "firing", then "resolved"
			eu.apiBlocked.Store(true)
			g.flip(g.rules[0])
			g.advance(groupInterval + time.Second)
			g.wantReceiverUpToDate("I1")
			eu.killAll()
			g.flip(g.rules[0])
			g.advance(takeOverTime)
			g.wantReceiverUpToDate("I24")

			eu.apiBlocked.Store(false)
			eu.startAll()
			g.flip(g.rules[0])
			g.advance(takeOverTime)
		}
	})
}

// While a cluster is down, one of its alerts resolves and another fires again.
func TestPartnerComesBackWithOldAlerts(t *testing.T) {
	runMultiSite(t, 1, func(g *multiSite) {
		eu, _ := newPartners(g, 1, 0)
		flip := func(rules ...*rule) {
			for _, r := range rules {
				g.flip(r)
			}
			g.advance(takeOverTime)
		}
		flip(g.rules[:2]...)
		flip(g.rules[1])
		eu.killAll()
		flip(g.rules[:2]...)
		before := len(g.sink.Accepted())
		eu.noAlerts = true
		eu.startAll()
		if g.advance(takeOverTime); !eu.fires(g.rules[0]) || len(g.sink.Accepted()) != before {
			g.violate("I17: want the old alerts in eu, and no message about them")
		}
	})
}

func TestPartnersShareSilences(t *testing.T) {
	runMultiSite(t, 1, func(g *multiSite) {
		eu, us := newPartners(g, 1, 0)
		id := eu.machines[0].silence("eu1")
		g.advance(2 * time.Second)
		eu.killAll()
		g.flip(g.rules[0])
		if g.advance(takeOverTime); len(g.sink.Accepted()) > 0 {
			g.violate("a silence was lost with its cluster")
		}
		us.machines[0].call("DELETE", "/api/v2/silence/"+id, nil, nil)
		g.advance(groupInterval)
		g.wantReceiverUpToDate("I24")
		eu.startAll()
		g.advance(takeOverTime)
		for _, s := range g.sites {
			var got testkit.APISilence
			if s.machines[0].call("GET", "/api/v2/silence/"+id, nil, &got); got.Status.State != "expired" {
				g.violate("the silence is %s in %s", got.Status.State, s.name)
			}
		}
		g.wantQuiescence()
	})
}

// An acknowledgment applies in both clusters, and either can end it.
func TestPartnersShareAcks(t *testing.T) {
	runMultiSite(t, 1, func(g *multiSite) {
		eu, _ := newPartners(g, 1, 0)
		g.flip(g.rules[0])
		want := func(n int) {
			g.advance(exchangeTime)
			for _, s := range g.sites {
				var got struct{ Acks []any }
				s.machines[0].call("GET", "/api/tocsin/v1/acks", nil, &got)
				if receipts := s.machines[0].node.Machine().View().RecordCount(model.RecordReceipt); len(got.Acks) != n || receipts > n {
					g.violate("%s has %v and %d receipts, want %d", s.name, got.Acks, receipts, n)
				}
			}
			g.wantQuiescence()
		}
		for _, ends := range g.sites {
			var ack struct{ ID string }
			eu.machines[0].call("POST", "/api/tocsin/v1/acks", map[string]any{"by": "ann", "matchers": []string{"alertname=eu1"}}, &ack)
			want(1)
			ends.machines[0].call("DELETE", "/api/tocsin/v1/acks/"+ack.ID, nil, nil)
			want(0)
		}
	})
}

// Only the home cluster escalates. Each cluster pings, and never for the other.
func TestPartnersEscalateOnceAndBothPing(t *testing.T) {
	runMultiSite(t, 1, func(g *multiSite) {
		newPartners(g, 1, 0, "receivers: {team: {escalate: [{after: 20s, to: leads}]}}", "pings: [{receiver: snitch, every: 10s}]")
		g.flip(g.rules[0])
		g.advance(time.Minute)
		got := map[string]int{}
		for _, a := range g.sink.Accepted() {
			got[strings.TrimPrefix(a.Message.ExternalURL, "http://")+" "+a.Message.Receiver]++
		}
		if len(got) != 4 || got["eu team"] != 1 || got["eu leads"] != 1 || got["eu snitch"] < 6 || got["us snitch"] < 6 {
			g.violate("I24: messages by cluster and receiver: %v", got)
		}
	})
}
