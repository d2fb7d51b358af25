package dispatcher_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	prommodel "github.com/prometheus/common/model"
)

// hostScenario has one rule, for which some hosts fail, recover and fail again. Its receiver is a webhook with the
// default settings, or with max_alerts.
type hostScenario struct {
	*pageScenario
	servers int
	// evaluation is the evaluation_interval of Prometheus.
	evaluation time.Duration
	// editAt is when the routes become editedRoutes, or 0.
	editAt       time.Duration
	editedRoutes string
}

const hostScenarioLength = 150 * time.Minute

// The child routes of a hostScenario, before and after its edit.
const (
	hostRoutes        = "{matchers: [alertname=DiskFull]}"
	widenedHostRoutes = "{matchers: [alertname=~Disk.*]}"
	splitHostRoutes   = "{matchers: [instance=h01]}, " + hostRoutes
)

// The kinds of hostScenario.
const (
	withoutLimit = "no limit"
	withLimit    = "max_alerts"
	withEdit     = "edit"
	withFailures = "failures"
)

var hostScenarioKinds = []string{withoutLimit, withLimit, withEdit, withFailures}

func (s *hostScenario) kind() string {
	switch {
	case s.maxAlerts > 0:
		return withLimit
	case s.editAt > 0:
		return withEdit
	case len(s.outages) > 0:
		return withFailures
	default:
		return withoutLimit
	}
}

// hostTime is like offTick, for longer scenarios.
func hostTime(t time.Duration) time.Duration {
	return t.Truncate(sec) + 950*time.Millisecond - t/sec*100*time.Microsecond
}

func hostLabels(i int) prommodel.LabelSet {
	return prommodel.LabelSet{
		"alertname": "DiskFull", "severity": "warning",
		"instance": prommodel.LabelValue(fmt.Sprintf("h%02d", i)), "rack": prommodel.LabelValue(fmt.Sprint(i / 2)),
	}
}

// emptyHostScenario returns a scenario with one Prometheus and the default timers, but without alerts.
func emptyHostScenario(seed uint64) *hostScenario {
	base := &scenario{rng: rand.New(rand.NewPCG(seed, 3))}
	return &hostScenario{servers: 1, evaluation: 15 * sec, pageScenario: &pageScenario{
		incidentScenario: incidentScenario{scenario: base}, nodes: 1, interval: 5 * minute, versions: []pagedVersion{{}},
	}}
}

func newHostScenario(seed uint64) *hostScenario {
	s := emptyHostScenario(seed)
	base := s.scenario
	s.servers, s.evaluation = anyOf(base, 1, 1, 2), anyOf(base, 15*sec, 30*sec, minute)
	s.interval = anyOf(base, 5*minute, 5*minute, 5*minute, minute)
	kind := anyOf(base, withoutLimit, withoutLimit, withLimit, withLimit, withEdit, withFailures)
	if kind == withLimit {
		s.maxAlerts = anyOf(base, 1, 3, 10)
	}
	for i := range map[int]int{0: anyOf(base, 2, 2, 3, 5), 1: anyOf(base, 2, 3), 3: 6, 10: 16}[s.maxAlerts] {
		ls := hostLabels(i)
		if s.chance(0.25) {
			ls["severity"] = "critical"
		}
		s.alerts = append(s.alerts, ls)
	}
	s.addFirings()
	for range anyOf(base, 0, 0, 0, 1, 2) { // someone who was paged silences a host
		f := anyOf(base, s.firings...)
		from := f.first + minute + s.upTo(f.ends-f.first)
		s.silence(f.labels, from, from+anyOf(base, 10*minute, 30*minute, time.Hour))
	}
	f := anyOf(base, s.firings...)
	duringFiring := f.first + s.upTo(f.ends-f.first)
	switch kind {
	case withEdit:
		s.editAt, s.editedRoutes = duringFiring, anyOf(base, widenedHostRoutes, splitHostRoutes)
	case withFailures:
		from := max(sec, duringFiring-s.upTo(5*minute))
		status := anyOf(base, 0, http.StatusNotFound, http.StatusTooManyRequests, http.StatusServiceUnavailable)
		s.outages = []plannedOutage{{hostTime(from), hostTime(from + minute + s.upTo(12*minute)), status}}
		s.delay = anyOf(base, 0, 0, 3*sec, 14*sec)
	}
	return s.complete()
}

// complete adds the configuration, its edit, and the posts of each Prometheus.
func (s *hostScenario) complete() *hostScenario {
	s.config = s.configWith(hostRoutes)
	if s.editAt > 0 {
		s.events = append(s.events, scenarioEvent{at: hostTime(s.editAt), version: &pagedVersion{}, edit: s.configWith(s.editedRoutes)})
	}
	for i := range s.servers {
		s.addServer(fmt.Sprintf("http://prometheus%d.example/", i))
	}
	s.events = append(s.events, scenarioEvent{at: hostScenarioLength})
	slices.SortStableFunc(s.events, func(a, b scenarioEvent) int { return cmp.Compare(a.at, b.at) })
	return s
}

func (s *hostScenario) configWith(routes string) string {
	return fmt.Sprintf(`route: {receiver: p, group_by: [alertname], group_wait: 31s, group_interval: %v, routes: [%s]}
receivers: [{name: p, webhook_configs: [{url: 'http://pager.example/', max_alerts: %d}]}]`, s.interval, routes, s.maxAlerts)
}

func (s *hostScenario) upTo(limit time.Duration) time.Duration {
	return time.Duration(s.rng.Int64N(int64(limit/sec)+1)) * sec
}

func (s *hostScenario) silence(host prommodel.LabelSet, from, to time.Duration) {
	matcher := orPanic(labels.NewMatcher(labels.MatchEqual, "instance", string(host["instance"])))
	p := &plannedSilence{matcher, hostTime(from), hostTime(to), hostTime(to)}
	s.silences, s.events = append(s.silences, p), append(s.events, scenarioEvent{at: p.starts, create: p})
}

// addFirings lets some hosts fail, together or apart, and recover, together or apart. Often the same hosts then return.
func (s *hostScenario) addFirings() {
	var hosts []prommodel.LabelSet
	for at := minute; at < 75*minute; at += 2*minute + s.upTo(anyOf(s.scenario, 5*minute, 15*minute, 30*minute)) {
		if s.chance(0.4) {
			hosts = nil
		}
		for len(hosts) == 0 {
			hosts = slices.DeleteFunc(slices.Clone(s.alerts), func(prommodel.LabelSet) bool { return s.chance(0.25) })
		}
		startSpread, endSpread := anyOf(s.scenario, 0, 0, 3*minute, 10*minute), anyOf(s.scenario, 0, 0, 5*minute, 12*minute, 20*minute)
		from, to := at, at+startSpread+2*minute+s.upTo(anyOf(s.scenario, 5*minute, 15*minute))
		for _, ls := range hosts {
			f := plannedFiring{labels: ls, first: from + s.upTo(startSpread), ends: to + s.upTo(endSpread)}
			s.firings, at = append(s.firings, f), max(at, f.ends)
		}
	}
}

// addServer adds the posts of a Prometheus. It posts a change at its next evaluation, and the same state again at the
// first evaluation more than a minute later. It forgets an end after 15 minutes.
func (s *hostScenario) addServer(url string) {
	phase := s.upTo(s.evaluation)
	for _, ls := range s.alerts {
		var starts, ended, sent time.Duration
		for t := phase; t < hostScenarioLength-minute; t += s.evaluation {
			fires := slices.ContainsFunc(s.firings, func(f plannedFiring) bool { return f.first <= t && t < f.ends && f.labels.Equal(ls) })
			at := hostTime(t)
			switch {
			case fires && (starts == 0 || ended != 0):
				starts, ended = at, 0
			case !fires && starts != 0 && ended == 0:
				ended = at
			case starts == 0 || t <= sent+minute || ended != 0 && at > ended+15*minute:
				continue
			}
			sent = t
			s.events = append(s.events, scenarioEvent{at: at, post: &plannedPost{ls, starts, cmp.Or(ended, at+4*minute), url}})
		}
	}
}

// mayFire reports whether f fires according to some Prometheus.
func (s *hostScenario) mayFire(f plannedFiring, at time.Duration) bool {
	return f.first <= at && at < f.ends+s.evaluation+2*sec
}

// surelyFires reports whether f fires according to every Prometheus.
func (s *hostScenario) surelyFires(f plannedFiring, at time.Duration) bool {
	return f.first+s.evaluation+2*sec < at && at < f.ends
}

func (s *hostScenario) isSilenced(f plannedFiring, at time.Duration) bool {
	return slices.ContainsFunc(s.silences, func(p *plannedSilence) bool {
		return p.starts <= at && at < p.ends && p.matcher.Value == string(f.labels["instance"])
	})
}

func (s *hostScenario) String() string {
	text := fmt.Sprintf("%d servers, evaluation %v, group_interval %v, max_alerts %d, delay %v", s.servers, s.evaluation, s.interval, s.maxAlerts, s.delay)
	for _, f := range s.firings {
		text += fmt.Sprintf("\n  %s fires %v-%v", f.labels["instance"], f.first, f.ends)
	}
	for _, p := range s.silences {
		text += fmt.Sprintf("\n  %s is silenced %v-%v", p.matcher.Value, p.starts.Truncate(sec), p.ends.Truncate(sec))
	}
	for _, o := range s.outages {
		text += fmt.Sprintf("\n  the receiver fails %v-%v (%d)", o.from.Truncate(sec), o.to.Truncate(sec), o.status)
	}
	if s.editAt > 0 {
		text += fmt.Sprintf("\n  at %v, the routes become %s", s.editAt, s.editedRoutes)
	}
	return text
}
