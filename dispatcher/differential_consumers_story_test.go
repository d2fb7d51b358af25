package dispatcher_test

import (
	"net/http"
	"time"
)

// hostStories returns the scenarios in which no consumer may do worse with Tocsin than with Alertmanager.
func hostStories() map[string]*hostScenario {
	all := make(map[string]*hostScenario)
	story := func(name string) *hostScenario {
		all[name] = emptyHostScenario(0)
		return all[name]
	}

	s := story("two hosts recover apart, and fail again")
	s.fires(0, 1, 8).fires(1, 1, 13).fires(0, 40, 50).fires(1, 40, 50)

	s = story("a silenced host ends before its neighbor, which fails again")
	s.fires(0, 1, 13).fires(1, 8, 18).fires(1, 50, 60).silence(hostLabels(0), 3*minute, 2*time.Hour)

	s = story("a storm beyond max_alerts returns")
	s.maxAlerts = 3
	for host := range 6 {
		s.fires(host, 1, 8).fires(host, 40, 50)
	}
	s.alerts[5]["severity"] = "critical"

	s = story("a second host joins the only place")
	s.maxAlerts = 1
	s.fires(0, 1, 13).fires(1, 4, 13).fires(0, 40, 50)

	s = story("a silence ends after one of its hosts has recovered, and another has failed")
	s.maxAlerts = 2
	s.fires(0, 1, 8).fires(1, 1, 60).fires(2, 20, 60)
	for host := range 3 {
		s.silence(hostLabels(host), 3*minute+time.Duration(host)*sec, 40*minute) // the start identifies a silence
	}

	s = story("a host fails and recovers while the end of another is reposted")
	s.maxAlerts, s.evaluation = 1, minute
	s.fires(0, 1, 5).fires(1, 9, 13).fires(1, 40, 50)

	s = story("the receiver fails briefly when one host replaces another")
	s.maxAlerts, s.outages = 2, []plannedOutage{{hostTime(6 * minute), hostTime(7 * minute), http.StatusServiceUnavailable}}
	s.fires(0, 1, 2).fires(1, 1, 30).fires(2, 2, 30).fires(0, 50, 60)

	s = story("the matchers change while the notified host is silenced, and another fails")
	s.editAt, s.editedRoutes = 8*minute, widenedHostRoutes
	s.fires(0, 1, 30).fires(1, 15, 40).silence(hostLabels(0), 3*minute, 2*time.Hour)

	s = story("a host gets its own route, and the other one recovers")
	s.editAt, s.editedRoutes = 8*minute, splitHostRoutes
	s.fires(0, 1, 20).fires(1, 1, 60)

	for _, s := range all {
		s.complete()
	}
	return all
}

// fires adds a firing of a host between two minutes.
func (s *hostScenario) fires(host int, from, to time.Duration) *hostScenario {
	for len(s.alerts) <= host {
		s.alerts = append(s.alerts, hostLabels(len(s.alerts)))
	}
	s.firings = append(s.firings, plannedFiring{labels: s.alerts[host], first: from * minute, ends: to * minute})
	return s
}
