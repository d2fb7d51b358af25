package dispatcher_test

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	prommodel "github.com/prometheus/common/model"
)

// pageStories returns the scenarios that every run of TestPages plays, because few seeds have them.
func pageStories() map[string]*pageScenario {
	fires := func(name, owner prommodel.LabelValue, first, ends time.Duration) plannedFiring {
		ls := prommodel.LabelSet{"alertname": name, "team": "db"}
		if owner != "" {
			ls["owner"] = owner
		}
		return plannedFiring{ls, offTick(first), offTick(ends), scenarioLength}
	}
	outage := []plannedOutage{{0, offTick(250 * sec), http.StatusNotFound}}
	edit := pagedVersion{since: offTick(5 * minute), shape: "widened", host: pagedHosts[0], key: "other"}
	lasting := []plannedFiring{fires("a0", "", 0, 30*minute)}
	renewal := pagedVersion{since: edit.since, shape: "plain", host: pagedHosts[0], key: "p", revision: 1}
	redirection := pagedVersion{since: edit.since, shape: "widened", host: pagedHosts[0], key: "p", revision: 1, redirection: "-new"}
	urlFile := pagedIntegration{"webhook_configs", "url_file: HOST-KEY", true}
	return map[string]*pageScenario{
		"a rejected alert has ended": (&pageScenario{rejection: http.StatusBadRequest}).
			tell([]plannedFiring{fires("a0", "", 0, minute), fires("a1", "", 5*minute, 12*minute)}),
		"another owner's alert has ended in an outage": (&pageScenario{byOwner: true, outages: outage}).
			tell([]plannedFiring{fires("a0", "bob", 0, minute), fires("a1", "ann", 255*sec, 12*minute)}),
		"a route and its key change": new(pageScenario).
			tell(lasting, edit),
		"a URL file is renewed":           (&pageScenario{integration: urlFile}).tell(lasting, renewal),
		"a template gets another team":    (&pageScenario{byTemplate: true}).tell(lasting, renewal),
		"a route and its URL file change": (&pageScenario{integration: urlFile}).tell(lasting, redirection),
		"a route and its template change": (&pageScenario{byTemplate: true}).tell(lasting, redirection),
		"a receiver is slow after an outage": (&pageScenario{delay: 14 * sec, outages: []plannedOutage{{0, offTick(250 * sec), 0}}}).
			tell([]plannedFiring{fires("a0", "", 0, minute), fires("a1", "", sec, 12*minute)}),
	}
}

// tell completes a story in which one node notifies PagerDuty, unless the integration is set. Each alert is posted once.
func (s *pageScenario) tell(firings []plannedFiring, edits ...pagedVersion) *pageScenario {
	s.scenario, s.nodes, s.interval, s.repeat = &scenario{firings: firings}, 1, minute, 4*time.Hour
	s.integration = cmp.Or(s.integration, pagedIntegrations[0])
	s.config = s.addVersion(pagedVersion{shape: "plain", host: pagedHosts[0], key: "p"})
	for _, f := range firings {
		s.alerts = append(s.alerts, f.labels)
		s.events = append(s.events, scenarioEvent{at: f.first, post: &plannedPost{labels: f.labels, starts: f.first, ends: f.ends}})
	}
	for _, v := range edits {
		s.addEdit(v)
	}
	s.events = append(s.events, scenarioEvent{at: scenarioLength})
	slices.SortStableFunc(s.events, func(a, b scenarioEvent) int { return cmp.Compare(a.at, b.at) })
	return s
}
