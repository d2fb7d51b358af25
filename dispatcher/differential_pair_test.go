package dispatcher_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// TestDifferentialPair plays the scenarios of TestDifferential with a second Prometheus that sometimes
// disagrees. The alert then flaps in both programs, and their messages differ. But Tocsin must not miss a
// firing that Alertmanager notifies repeatedly.
func TestDifferentialPair(t *testing.T) {
	if testing.Short() {
		t.Skip("plays each scenario in both programs")
	}
	counts := make(map[string]int)
	for i := range *differentialRuns {
		seed := *differentialFirst + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := newScenario(seed)
			s.addSecondServer()
			got := playTocsin(t, s, anyOf(s, 1, 1, 3))
			var want streams
			synctest.Test(t, func(t *testing.T) {
				u := newAlertmanager(t, s)
				want = u.play(s, u.pipeline, u.apply)
			})
			for key := range want {
				for _, f := range s.firings {
					ours, theirs := f.notifiedAt(got[key]), f.notifiedAt(want[key])
					wasOpen := slices.Contains(openAlerts(got[key], f.first), f.name())
					switch {
					case len(ours) > 0 && len(theirs) > 0:
						counts["both"]++
					case len(ours) > 0 && !slices.Contains(openAlerts(want[key], f.first), f.name()):
						counts["only Tocsin"]++
					case len(theirs) > 0 && !wasOpen:
						counts["only Alertmanager"]++
						if !isAcceptedMiss(got[key], theirs) {
							t.Errorf("%s: %s is not notified from %v to %v\nTocsin: %v\nAlertmanager: %v", key, f.name(), f.first, f.next, got[key], want[key])
						}
					}
				}
			}
			if t.Failed() {
				t.Logf("-differential.first=%d -differential.runs=1\n%v", seed, s)
			}
		})
	}
	t.Logf("firings notified by: %v", counts)
}

// isAcceptedMiss reports whether Tocsin, which sent got, may lack a firing that Alertmanager notified at the
// given times. Either the firing was over or muted before the wait for a replaced end had passed, or another
// alert kept the group ticking. It then depends on the phase of the ticks which server's post they find.
func isAcceptedMiss(got []streamMessage, times []time.Duration) bool {
	const repostAndGroupWait = time.Minute + 31*time.Second
	first, last := times[0], times[len(times)-1]
	return last-first <= repostAndGroupWait || len(openAlerts(got, last)) > 0
}

// openAlerts returns the alerts that the receiver of the messages knows as firing at the given time.
func openAlerts(messages []streamMessage, at time.Duration) []string {
	var last map[string]streamAlert
	for _, m := range messages {
		if m.at <= at {
			last = maps.Clone(m.alerts)
		}
	}
	maps.DeleteFunc(last, func(_ string, a streamAlert) bool { return a.Ends != 0 })
	return slices.Collect(maps.Keys(last))
}

func (f plannedFiring) name() string { return string(f.labels["alertname"]) }

// notifiedAt returns the times of the messages that list the alert as firing, before it fires again.
func (f plannedFiring) notifiedAt(messages []streamMessage) (times []time.Duration) {
	for _, m := range messages {
		if a, listed := m.alerts[f.name()]; listed && a.Ends == 0 && f.first <= m.at && m.at < f.next {
			times = append(times, m.at)
		}
	}
	return times
}

// addSecondServer adds the posts of another Prometheus, which evaluates the same rules at its own phase.
// It sometimes misses a firing or ends it early, and then reposts an end while the first server fires.
func (s *scenario) addSecondServer() {
	var seen []plannedFiring
	for _, f := range s.firings {
		f.first = s.after(f.first, 15*time.Second)
		if s.chance(0.3) {
			f.ends = s.after(f.first, 2*time.Minute)
		}
		f.ends = s.after(f.ends, 15*time.Second)
		if s.chance(0.7) {
			seen = append(seen, f)
		}
	}
	for i, f := range seen {
		next := scenarioLength
		if i+1 < len(seen) && seen[i+1].labels.Equal(f.labels) {
			next = seen[i+1].first
		}
		post := func(at, ends time.Duration) {
			s.events = append(s.events, scenarioEvent{at: at, post: &plannedPost{f.labels, f.first, ends, "http://second/"}})
		}
		for at := f.first; at < min(f.ends, next); at = offTick(at + time.Minute) {
			post(at, at+4*time.Minute)
		}
		for at := f.ends; at < min(f.ends+15*time.Minute, next); at = offTick(at + time.Minute) {
			post(at, f.ends)
		}
	}
	slices.SortStableFunc(s.events, func(a, b scenarioEvent) int { return cmp.Compare(a.at, b.at) })
}
