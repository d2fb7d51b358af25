package dispatcher_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/alertmanager/pkg/labels"
	prommodel "github.com/prometheus/common/model"
)

type pageScenario struct {
	incidentScenario
	nodes int
	// interval is the group_interval, and repeat the repeat_interval.
	interval, repeat time.Duration
	integration      pagedIntegration
	// byOwner is set if the common label "owner" replaces the key, and byTemplate if a template's definition supplies it.
	byOwner, byTemplate bool
	maxAlerts           int
	// rejection is the response to each message that mentions a0, or 0.
	rejection int
	// delay is how long a service takes to respond to a message that it has accepted.
	delay    time.Duration
	outages  []plannedOutage
	acks     []*plannedAck
	versions []pagedVersion
}

// plannedOutage affects all services. They respond with the status, or refuse connections if it is 0.
type plannedOutage struct {
	from, to time.Duration
	status   int
}

// plannedAck acknowledges the firings, which fire at from. Alertmanager knows nothing of it.
type plannedAck struct {
	firings  []plannedFiring
	from, to time.Duration
}

func newPageScenario(seed uint64) *pageScenario {
	base := &scenario{rng: rand.New(rand.NewPCG(seed, 2)), taken: make(map[time.Duration]bool)}
	s := &pageScenario{
		incidentScenario: incidentScenario{scenario: base, inhibits: base.chance(0.15)},
		nodes:            anyOf(base, 1, 1, 1, 1, 1, 3), interval: anyOf(base, 20*sec, minute), integration: anyOf(base, pagedIntegrations...),
	}
	s.repeat = anyOf(base, 4*time.Hour, 4*time.Hour, 4*time.Hour, 11*minute)
	s.byOwner = !s.integration.readsFile() && s.chance(0.3)
	s.byTemplate = !s.integration.readsFile() && !s.byOwner && s.chance(0.4)
	if !s.integration.filesIncidents && !s.byOwner {
		s.maxAlerts = anyOf(base, 0, 0, 1, 2)
	}
	s.addAlerts()
	s.addSilences()
	s.addAcks()
	s.addFailures()
	s.addVersions()
	s.events = append(s.events, scenarioEvent{at: scenarioLength})
	slices.SortStableFunc(s.events, func(a, b scenarioEvent) int { return cmp.Compare(a.at, b.at) })
	return s
}

func (s *pageScenario) addAlerts() {
	for i := range 2 + s.rng.IntN(2) {
		ls := prommodel.LabelSet{"alertname": prommodel.LabelValue(fmt.Sprint("a", i)), "team": "db"}
		if s.byOwner && s.chance(0.85) {
			ls["owner"] = anyOf[prommodel.LabelValue](s.scenario, "ann", "bob", "eve")
		}
		s.alerts = append(s.alerts, ls)
		if i == 0 && s.chance(0.6) {
			first := anyOf(s.scenario, offTick(0), s.after(0, 10*minute))
			ends := offTick(50 * minute)
			if first > sec {
				ends = s.after(first, 4*minute)
			}
			s.firings = append(s.firings, plannedFiring{ls, first, ends, scenarioLength})
			s.events = append(s.events, scenarioEvent{at: first, post: &plannedPost{labels: ls, starts: first, ends: ends}})
		} else {
			s.addTimeline(ls)
		}
	}
}

func (s *pageScenario) addSilences() {
	silence := func(name string, from, to time.Duration) {
		p := &plannedSilence{orPanic(labels.NewMatcher(labels.MatchEqual, "alertname", name)), from, to, to}
		s.silences, s.events = append(s.silences, p), append(s.events, scenarioEvent{at: from, create: p})
	}
	for range anyOf(s.scenario, 0, 0, 1, 3) {
		from := s.after(0, scenarioActivity)
		silence(anyOf(s.scenario, "a0", "a1"), from, s.after(from, 10*minute))
	}
	if s.chance(0.4) { // a0 is silenced for long, and the others during their repair
		silence("a0", s.after(0, 5*minute), s.after(anyOf(s.scenario, 15*minute, scenarioLength), 10*minute))
		for _, f := range s.firings {
			if f.name() != "a0" && f.ends-f.first > 2*minute && s.chance(0.7) {
				silence(f.name(), s.after(f.ends-20*sec, 10*sec), s.after(f.ends, 2*minute))
			}
		}
	}
}

func (s *pageScenario) addAcks() {
	for range anyOf(s.scenario, 0, 0, 1, 3) {
		a := &plannedAck{from: s.after(0, scenarioActivity)}
		a.to = s.after(a.from, anyOf(s.scenario, 10*minute, scenarioLength))
		for _, f := range s.firings {
			if f.covers(a.from) && s.chance(0.8) {
				a.firings = append(a.firings, f)
			}
		}
		if len(a.firings) > 0 {
			s.acks, s.events = append(s.acks, a), append(s.events, scenarioEvent{at: a.from, ack: a})
		}
	}
}

func (s *pageScenario) addFailures() {
	s.delay = anyOf(s.scenario, 0, 0, 0, 0, 3*sec, 14*sec, 14*sec)
	if s.chance(0.25) {
		s.rejection = anyOf(s.scenario, http.StatusBadRequest, http.StatusInternalServerError)
	}
	var at time.Duration
	for range anyOf(s.scenario, 0, 0, 0, 1, 1, 2) {
		from := s.after(at, 12*minute)
		at = s.after(from, anyOf(s.scenario, minute, 8*minute))
		status := anyOf(s.scenario, 0, http.StatusNotFound, http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusServiceUnavailable)
		s.outages = append(s.outages, plannedOutage{from, at, status})
	}
}

func (s *pageScenario) addVersions() {
	anyShape := func() string { return anyOf(s.scenario, slices.Sorted(maps.Keys(pagedRoutes))...) }
	other := func(now, a, b string) string { return map[string]string{a: b, b: a}[now] }
	v := pagedVersion{shape: anyOf(s.scenario, "plain", "shifts", anyShape(), anyShape()), host: pagedHosts[0], key: "p"}
	s.config, s.extensions = s.addVersion(v), s.extensionsOf(v)
	editsReceivers := s.chance(0.5)
	for range anyOf(s.scenario, 0, 1, 1, 2, 2, 3) {
		v.since, v.isRenewal = s.after(v.since, 12*minute), false
		if (s.byTemplate || s.integration.readsFile()) && s.chance(0.6) {
			v.revision++
			if s.chance(0.5) {
				v.redirection = other(v.redirection, "", "-new")
			}
			if s.chance(0.65) { // nothing else changes
				v.isRenewal = s.integration.readsFile() && s.chance(0.7)
				s.addEdit(v)
				continue
			}
		}
		if !editsReceivers || s.chance(0.7) {
			v.shape = anyOf(s.scenario, "widened", anyShape(), anyShape(), anyShape())
		}
		if editsReceivers {
			anyOf(s.scenario,
				func() { v.key = other(v.key, "p", "other") },
				func() { v.host = other(v.host, pagedHosts[0], pagedHosts[1]) },
				func() { v.suffix = other(v.suffix, "", renamedSuffix) },
				func() { v.token++ },
			)()
		}
		s.addEdit(v)
	}
}

// addEdit records a later version, and the event that applies it.
func (s *pageScenario) addEdit(v pagedVersion) {
	e := scenarioEvent{at: v.since, version: &v}
	if text := s.addVersion(v); !v.isRenewal {
		e.edit = text
	}
	s.events = append(s.events, e)
}

// lastEdit returns the time of the last reload up to the given time, or 0.
func (s *pageScenario) lastEdit(at time.Duration) (since time.Duration) {
	for _, v := range s.versions {
		if v.since <= at && !v.isRenewal {
			since = v.since
		}
	}
	return since
}

func (s *pageScenario) versionAt(at time.Duration) (current pagedVersion) {
	for _, v := range s.versions {
		if v.since <= at {
			current = v
		}
	}
	return current
}

func (s *pageScenario) sendsResolved() bool {
	return !strings.Contains(s.integration.settings, "send_resolved: false")
}

func (s *pageScenario) hasTemplatedKey() bool { return s.byOwner || s.byTemplate }

// lag is one group_interval, a moment for a node's turn, and the wait for the response to an earlier message.
func (s *pageScenario) lag() time.Duration { return s.interval + 2*sec + s.delay }

// isUnmuted reports whether f fires, and is neither silenced nor inhibited.
func (s *pageScenario) isUnmuted(f plannedFiring, at time.Duration) bool {
	always := func(string, time.Duration) bool { return true }
	return incident{incidentScenario: &s.incidentScenario, paths: []incidentPath{{takes: always}}}.isLive(f, at, at+1)
}

func (s *pageScenario) outageAt(at time.Duration) *plannedOutage {
	if i := slices.IndexFunc(s.outages, func(o plannedOutage) bool { return o.from <= at && at < o.to }); i >= 0 {
		return &s.outages[i]
	}
	return nil
}

// activeRoutes returns the routes of an alert that no time interval mutes.
func (s *pageScenario) activeRoutes(ls prommodel.LabelSet, at time.Duration) []*dispatch.Route {
	now := fmt.Sprint("t", int(at/(5*minute))%3)
	return slices.DeleteFunc(s.versionAt(at).routes.Match(ls), func(r *dispatch.Route) bool {
		o := r.RouteOpts
		return slices.Contains(o.MuteTimeIntervals, now) || len(o.ActiveTimeIntervals) > 0 && o.ActiveTimeIntervals[0] != now
	})
}

// hasMoved reports whether an edit between two times has changed the matchers under which f reaches a receiver.
func (s *pageScenario) hasMoved(f plannedFiring, receiver string, from, to time.Duration) bool {
	return slices.ContainsFunc(s.versions, func(v pagedVersion) bool {
		return from < v.since && v.since <= to && !slices.Equal(v.routeKeys(f, receiver), s.versionAt(from).routeKeys(f, receiver))
	})
}

// servicesOf returns the services to which the active routes would send a message with these common labels.
func (s *pageScenario) servicesOf(ls prommodel.LabelSet, at time.Duration) (services []string) {
	v := s.versionAt(at)
	for _, r := range s.activeRoutes(ls, at) {
		for _, key := range v.keysOf(r.RouteOpts.Receiver) {
			services = append(services, v.host+"/"+cmp.Or(string(ls["owner"]), key+v.redirection))
		}
	}
	return services
}

// firingAt returns the last firing of an alert that has begun by the given time.
func (s *pageScenario) firingAt(name string, at time.Duration) (last plannedFiring) {
	for _, f := range s.firings {
		if f.name() == name && f.first <= at {
			last = f
		}
	}
	return last
}

func (s *pageScenario) isAcked(f plannedFiring, at time.Duration) bool {
	return slices.ContainsFunc(s.acks, func(a *plannedAck) bool {
		return a.from <= at && at < a.to && slices.ContainsFunc(a.firings, func(o plannedFiring) bool { return o.name() == f.name() && o.first == f.first })
	})
}

// String returns the scenario without reposts and the text of its configurations.
func (s *pageScenario) String() string {
	text := fmt.Sprintf("%d nodes, intervals %v and %v, {%s}, incidents %v, inhibition %v, delay %v, rejection %d, outages",
		s.nodes, s.interval, s.repeat, strings.TrimSuffix(s.settingsOf(s.versions[0], "p"), ", "+listsAlerts), s.integration.filesIncidents, s.inhibits, s.delay, s.rejection)
	for _, o := range s.outages {
		text += fmt.Sprintf(" %v to %v (%d)", o.from, o.to, o.status)
	}
	for _, v := range s.versions {
		text += fmt.Sprintf("\n%v: routes %q, receiver p%s at %s/%s, token %d, redirection %q, revision %d, reload %v",
			v.since, v.shape, v.suffix, v.host, v.key, v.token, v.redirection, v.revision, !v.isRenewal)
	}
	for _, a := range s.acks {
		text += fmt.Sprintf("\nacknowledged %v-%v:", a.from.Truncate(sec), a.to.Truncate(sec))
		for _, f := range a.firings {
			text += " " + f.name()
		}
	}
	for _, ls := range s.alerts {
		name := string(ls["alertname"])
		text += fmt.Sprintf("\n%s %s fires", name, ls["owner"])
		for _, f := range s.firings {
			if f.name() == name {
				text += fmt.Sprintf(" %v-%v", f.first.Truncate(sec), f.ends.Truncate(sec))
			}
		}
		for _, p := range s.silences {
			if p.matcher.Value == name {
				text += fmt.Sprintf(", silenced %v-%v", p.starts.Truncate(sec), p.ends.Truncate(sec))
			}
		}
	}
	return text
}
