package dispatcher_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	prommodel "github.com/prometheus/common/model"
)

var (
	sharedIncidentFirst = flag.Uint64("incidents.first", 0, "the first seed of TestSharedIncident")
	sharedIncidentRuns  = flag.Uint64("incidents.runs", 60, "how many seeds TestSharedIncident runs")
)

// incidentLag is longer than any group_wait plus any group_interval of an incidentScenario.
const incidentLag = 100 * sec

// TestSharedIncident plays random scenarios in which two receivers or routes have one group key. Their
// messages cannot equal Alertmanager's, so it compares what a service makes of them: a message with a firing
// alert opens the incident, and any other closes it.
func TestSharedIncident(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	for n := range *sharedIncidentRuns {
		seed := *sharedIncidentFirst + n
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := newIncidentScenario(seed)
			got := playTocsin(t, s.scenario, anyOf(s.scenario, 1, 1, 3))
			var upstream streams
			synctest.Test(t, func(t *testing.T) {
				u := newAlertmanager(t, s.scenario)
				upstream = u.play(s.scenario, u.pipeline, u.apply)
			})
			for _, paths := range s.services {
				i := incident{s, paths, messagesTo(paths, got), messagesTo(paths, upstream)}
				faults := []string{i.staysOpen(), i.missesPage()}
				// Unmuted routes with different alerts close each other's incident in Alertmanager too.
				if !strings.HasPrefix(s.shape, "split") {
					faults = append(faults, i.staysClosed(), i.closesEarly())
				}
				for _, fault := range faults {
					if fault != "" {
						t.Errorf("%s: %s\nTocsin: %v\nAlertmanager: %v\n%v", s.shape, fault, got, upstream, s.scenario)
					}
				}
			}
		})
	}
}

type incidentScenario struct {
	*scenario
	shape string
	// services holds the paths to each service.
	services [][]incidentPath
	// inhibits is set if alert a0 inhibits a1.
	inhibits bool
}

// incidentPath is a way to a receiver. takes reports whether it is open for an alert at some time.
type incidentPath struct {
	receiver     string
	sendResolved bool
	takes        func(name string, at time.Duration) bool
}

func newIncidentScenario(seed uint64) *incidentScenario {
	s := &scenario{rng: rand.New(rand.NewPCG(seed, 1)), taken: make(map[time.Duration]bool)}
	for i := range 2 + s.rng.IntN(2) {
		s.alerts = append(s.alerts, prommodel.LabelSet{"alertname": prommodel.LabelValue(fmt.Sprint("a", i)), "team": "db"})
		s.addTimeline(s.alerts[i])
	}
	for range anyOf(s, 0, 0, 1, 4) {
		s.addSilence()
		s.silences[len(s.silences)-1].matcher = orPanic(labels.NewMatcher(labels.MatchEqual, "alertname", anyOf(s, "a0", "a1")))
	}
	if s.chance(0.2) { // an alert that is silenced throughout
		ls, ends := prommodel.LabelSet{"alertname": "old", "team": "db"}, 2*scenarioLength
		p := &plannedSilence{matcher: orPanic(labels.NewMatcher(labels.MatchEqual, "alertname", "old")), ends: ends, expires: ends}
		s.silences, s.firings = append(s.silences, p), append(s.firings, plannedFiring{ls, 0, ends, ends})
		s.events = append(s.events, scenarioEvent{create: p}, scenarioEvent{at: offTick(0), post: &plannedPost{labels: ls, ends: ends}})
	}
	for range anyOf(s, 0, 0, 3) {
		s.events = append(s.events, scenarioEvent{at: s.after(0, scenarioActivity), reload: true})
	}
	s.events = append(s.events, scenarioEvent{at: scenarioLength})
	slices.SortStableFunc(s.events, func(a, b scenarioEvent) int { return cmp.Compare(a.at, b.at) })
	is := &incidentScenario{scenario: s, inhibits: s.chance(0.25)}
	is.configure()
	return is
}

// configure writes the configuration. Days and nights last six minutes each.
func (s *incidentScenario) configure() {
	pick := func(all ...string) string { return anyOf(s.scenario, all...) }
	always := func(string, time.Duration) bool { return true }
	never := func(string, time.Duration) bool { return false }
	byDay := func(_ string, at time.Duration) bool { return at%(12*minute) < 6*minute }
	first := incidentPath{"r0", true, byDay}
	second := incidentPath{"r1", s.chance(0.85), func(_ string, at time.Duration) bool { return !byDay("", at) }}
	s.shape = pick("day and night", "day and night", "day and night", "day and always", "split", "escalation", "rotation")
	sharing, matchers := pick("one receiver", "one service", "two services"), pick("[]", "[team=db]")
	if sharing == "one receiver" && (s.shape == "escalation" || s.shape == "rotation") {
		sharing = "one service"
	} else if sharing == "one receiver" {
		second.receiver, second.sendResolved = "r0", true
	}
	route := func(p incidentPath, more string) string {
		return fmt.Sprintf("\n  - {receiver: %s, matchers: %s, continue: true, group_wait: %s, group_interval: %s, repeat_interval: %s, %s}",
			p.receiver, matchers, pick("7s", "31s"), pick("20s", "1m"), pick("5m", "4h"), more)
	}
	routes, policy := route(first, "mute_time_intervals: [night]"), ""
	switch s.shape {
	case "day and night":
		routes += route(second, "active_time_intervals: [night]")
	case "day and always":
		routes, second.takes = routes+route(second, ""), always
	case "split":
		first.takes = func(name string, _ time.Duration) bool { return name != "a0" }
		second.takes = func(name string, _ time.Duration) bool { return name != "a1" }
		routes = route(first, "routes: [{matchers: [alertname=a0], receiver: none}]") + route(second, "routes: [{matchers: [alertname=a1], receiver: none}]")
	case "escalation":
		policy, second.takes = "escalate: [{after: 3m, to: r1}]", never
	case "rotation":
		routes, first.takes, second.takes = route(first, ""), always, never
		policy = `rotation: {members: [r1, r2], start: "1999-12-31 23:12", shift: 1h}`
	}
	if policy != "" || s.chance(0.7) {
		s.extensions = "receivers: {r1: {resolve_muted: true}, r0: {resolve_muted: true, " + policy + "}}"
	}
	s.shape, s.services = s.shape+", "+sharing, [][]incidentPath{{first, second}}
	service := "x"
	if sharing == "two services" {
		service, s.services = "y", [][]incidentPath{{first}, {second}}
	}
	s.config = fmt.Sprintf(`route:
  receiver: none
  routes: %s
receivers:
- {name: none}
- {name: r0, webhook_configs: [{url: "http://localhost/?service=x"}]}
- {name: r1, webhook_configs: [{url: "http://localhost/?service=%s", send_resolved: %v}]}
- {name: r2, webhook_configs: [{url: "http://localhost/?service=z"}]}
time_intervals:
- name: night
  time_intervals:
`, routes, service, second.sendResolved)
	for dusk := 6; dusk < 54; dusk += 12 {
		s.config += fmt.Sprintf("  - times: [{start_time: '00:%02d', end_time: '00:%02d'}]\n", dusk, dusk+6)
	}
	if s.inhibits {
		s.config += "inhibit_rules: [{source_matchers: [alertname=a0], target_matchers: [alertname=a1]}]\n"
	}
}

// messagesTo returns the messages that a service gets. Simultaneous ones arrive in the worst order.
func messagesTo(paths []incidentPath, all streams) (out []streamMessage) {
	for key, messages := range all {
		if slices.ContainsFunc(paths, func(p incidentPath) bool { return strings.HasPrefix(key, p.receiver+" ") }) {
			out = append(out, messages...)
		}
	}
	slices.SortStableFunc(out, func(a, b streamMessage) int { return cmp.Or(cmp.Compare(a.at, b.at), b.numFiring()-a.numFiring()) })
	return out
}

func (m streamMessage) numFiring() (n int) {
	for _, a := range m.alerts {
		if a.Ends == 0 {
			n++
		}
	}
	return n
}

func isOpenAt(messages []streamMessage, at time.Duration) (open bool) {
	for _, m := range messages {
		if m.at <= at {
			open = m.numFiring() > 0
		}
	}
	return open
}

// paged reports whether a message in the given period had the alert as firing.
func paged(messages []streamMessage, f plannedFiring, from, to time.Duration) bool {
	return slices.ContainsFunc(messages, func(m streamMessage) bool {
		a, ok := m.alerts[f.name()]
		return ok && a.Ends == 0 && from <= m.at && m.at <= to
	})
}

func throughout(from, to time.Duration, holds func(time.Duration) bool) bool {
	for at := from; at < to; at += sec / 2 {
		if !holds(at) {
			return false
		}
	}
	return true
}

func (f plannedFiring) covers(at time.Duration) bool { return f.first <= at && at < f.ends }

// incident holds the messages of both programs to one service. Its checks return a fault, or "".
type incident struct {
	*incidentScenario
	paths         []incidentPath
	got, upstream []streamMessage
}

func (i incident) fires(name string, at time.Duration) bool {
	return slices.ContainsFunc(i.firings, func(f plannedFiring) bool { return f.name() == name && f.covers(at) })
}

// isLive reports whether f fires unmuted on one path to the service for the whole period.
func (i incident) isLive(f plannedFiring, from, to time.Duration) bool {
	return slices.ContainsFunc(i.paths, func(p incidentPath) bool {
		return throughout(from, to, func(at time.Duration) bool {
			silences := func(s *plannedSilence) bool { return s.matcher.Value == f.name() && s.starts <= at && at < s.ends }
			inhibited := i.inhibits && f.name() == "a1" && i.fires("a0", at)
			return f.covers(at) && p.takes(f.name(), at) && !inhibited && !slices.ContainsFunc(i.silences, silences)
		})
	})
}

func (i incident) staysClosed() string {
	differs := func(at time.Duration) bool { return !isOpenAt(i.got, at) && isOpenAt(i.upstream, at) }
	for _, f := range i.firings {
		for at := f.first; at < f.ends; at += 5 * sec {
			if throughout(at, at+incidentLag, differs) && i.isLive(f, at, at+incidentLag) {
				return fmt.Sprintf("stays closed: %s fires at %v", f.name(), at)
			}
		}
	}
	return ""
}

func (i incident) closesEarly() string {
	upstreamOpen := func(at time.Duration) bool { return isOpenAt(i.upstream, at) }
	for _, m := range i.got {
		if m.numFiring() > 0 || !isOpenAt(i.got, m.at-1) || !throughout(m.at-incidentLag, m.at+incidentLag, upstreamOpen) {
			continue
		}
		for _, f := range i.firings {
			if i.isLive(f, m.at, m.at+sec) && paged(i.got, f, f.first, m.at) {
				return fmt.Sprintf("closes early: %s fires at %v", f.name(), m.at)
			}
		}
	}
	return ""
}

func (i incident) staysOpen() string {
	if slices.ContainsFunc(i.paths, func(p incidentPath) bool { return !p.sendResolved }) {
		return ""
	}
	isNeedless := func(at time.Duration) bool {
		return isOpenAt(i.got, at) && !slices.ContainsFunc(i.firings, func(f plannedFiring) bool {
			return f.covers(at) && (paged(i.got, f, 0, at) || i.isLive(f, at, at+1))
		})
	}
	for at := time.Duration(0); at < scenarioLength-2*incidentLag; at += 10 * sec {
		if throughout(at, at+2*incidentLag, isNeedless) { // one route may wait for the other's tick
			return fmt.Sprintf("stays open: none of its alerts fires at %v", at)
		}
	}
	return ""
}

// missesPage ignores firings and pauses that can fall between two ticks.
func (i incident) missesPage() string {
	for _, f := range i.firings {
		isNew := throughout(f.first-incidentLag, f.first, func(at time.Duration) bool { return !i.fires(f.name(), at) })
		for at := f.first; isNew && at < f.ends; at += 5 * sec {
			end := at + incidentLag
			if paged(i.upstream, f, at, end) && !paged(i.got, f, f.first, end) && i.isLive(f, at, end) {
				return fmt.Sprintf("misses a page: %s fires from %v", f.name(), f.first)
			}
		}
	}
	return ""
}
