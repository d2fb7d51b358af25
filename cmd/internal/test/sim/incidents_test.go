package sim_test

import (
	"fmt"
	"testing"
	"time"
)

// TestIncidentsAreResolved checks I7 and its exception. Three alerts open incidents. Then one is
// silenced, one has its route's matcher edited, and one loses its route. Under any fault, no
// incident is reopened, none is resolved while its alert fires, and all are resolved eventually.
func TestIncidentsAreResolved(t *testing.T) {
	t.Parallel()
	eachSeed(t, func(g *multiSite) {
		s := g.newSite("home", 3)
		routes := func(routes string) {
			s.write("alertmanager.yml", fmt.Sprintf(`route: {receiver: none, group_by: [alertname], group_wait: %s, group_interval: %s, repeat_interval: 12h, routes: [%s]}
receivers: [{name: none}, {name: team, webhook_configs: [{url: "http://%s:80/"}]}, {name: old, webhook_configs: [{url: "http://%[4]s:80/"}]}]
`, groupWait, groupInterval, routes, sinkIP))
		}
		routes(`{receiver: team, matchers: [alertname=silenced]}, {receiver: team, matchers: [alertname=edited]}, {receiver: old}`)
		s.write("tocsin.yml", "receivers: {team: {resolve_muted: true}, old: {resolve_muted: true}}")
		s.startAll()
		receivers := map[string]string{"silenced": "team", "edited": "team", "unrouted": "old"}
		g.rules = []*rule{{name: "silenced", region: "x"}, {name: "edited", region: "x"}, {name: "unrouted", region: "x"}}
		for _, r := range g.rules {
			g.flip(r)
			g.awaitNotification("I1", forwardTime, receivers[r.name], r.name, "firing")
		}
		g.advance(time.Second)
		oneOf(g, s.machines).silence("silenced")
		routes(`{receiver: team, matchers: [alertname=silenced]}, {receiver: team, matchers: ['alertname=~"edited|more"']}`)
		oneOf(g, s.machines).call("POST", "/-/reload", nil, nil)
		g.advance(g.upTo(2 * groupInterval))
		s.injectFault()
		g.advance(g.upTo(gateTime))
		if len(s.running()) == 0 {
			s.startAll()
		}
		for _, r := range g.rules {
			if len(g.received(receivers[r.name], r.name, "resolved")) > 0 {
				g.violate("I17: %s is resolved while it fires", r.name)
			}
			g.flip(r)
		}
		for _, r := range g.rules {
			g.awaitNotification("I7", 2*time.Minute, receivers[r.name], r.name, "resolved")
		}
		s.heal()
		for _, r := range g.rules {
			opened := g.received(receivers[r.name], r.name, "firing")
			if len(opened) > 1 {
				g.violate("I7: %s is notified again", r.name)
			}
			for _, a := range g.received(receivers[r.name], r.name, "resolved") {
				if a.Message.GroupKey != opened[0].Message.GroupKey {
					g.violate("I7: %s is resolved under another group key", r.name)
				}
			}
		}
	})
}
