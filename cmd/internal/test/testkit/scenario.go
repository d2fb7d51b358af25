package testkit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// Scenario is a timeline of actions and expected notifications. It is not safe for concurrent use.
type Scenario struct {
	Cluster *Cluster

	t           testing.TB
	t0          time.Time
	actions     []action
	wants       []want
	sinks       []*Sink
	maxLateness time.Duration
}

type action struct {
	at   float64
	name string
	do   func()
}

// want is an expected notification. The sink must receive it between the times lo and hi.
type want struct {
	sink         *Sink
	lo, hi       float64
	notification Notification
}

// latenessThreshold is the delay of an action that indicates a busy machine. If a scenario fails
// after a longer delay, it logs a note about it.
const latenessThreshold = 150 * time.Millisecond

// NewScenario returns an empty scenario. c may be nil if one of the scenario's actions sets the
// Cluster field later.
func NewScenario(t testing.TB, c *Cluster) *Scenario {
	return &Scenario{t: t, Cluster: c}
}

// T0 returns the start of the timeline. It is valid once Run has been called.
func (s *Scenario) T0() time.Time { return s.t0 }

// Watch adds sinks to the scenario. Any unexpected notification to them is a failure.
func (s *Scenario) Watch(sinks ...*Sink) { s.sinks = append(s.sinks, sinks...) }

// At schedules an action.
func (s *Scenario) At(at float64, name string, do func()) {
	s.actions = append(s.actions, action{at, name, do})
}

// Post schedules posting alerts to every node.
func (s *Scenario) Post(at float64, alerts ...Alert) {
	s.At(at, "post alerts", func() { s.Cluster.Post(s.t, s.api(alerts)...) })
}

// PostTo schedules posting alerts to one node.
func (s *Scenario) PostTo(node int, at float64, alerts ...Alert) {
	s.At(at, fmt.Sprintf("post alerts to node %d", node), func() {
		if r := s.Cluster.Nodes[node].PostAlerts(s.api(alerts)...); r.Code != 200 {
			s.t.Errorf("POST alerts to %s: %v", s.Cluster.Nodes[node].Name, r)
		}
	})
}

func (s *Scenario) api(alerts []Alert) []APIAlert {
	out := make([]APIAlert, len(alerts))
	for i, a := range alerts {
		out[i] = a.API(s.t0)
	}
	return out
}

// Want expects the sink to receive n between lo and hi.
func (s *Scenario) Want(sink *Sink, lo, hi float64, n Notification) {
	if !slices.Contains(s.sinks, sink) {
		s.Watch(sink)
	}
	s.wants = append(s.wants, want{sink, lo, hi, n})
}

// Run plays the timeline until the given time, which must be after all actions and expectations. It
// then compares the received notifications with the expected ones.
func (s *Scenario) Run(end float64) {
	s.t.Helper()
	s.t0 = time.Now().Round(time.Millisecond)
	slices.SortStableFunc(s.actions, func(a, b action) int {
		return int((a.at - b.at) * 1e6)
	})
	for _, a := range s.actions {
		s.sleepUntil(a.at)
		s.maxLateness = max(s.maxLateness, time.Since(s.t0)-Seconds(a.at))
		a.do()
		if s.t.Failed() {
			s.t.Logf("failed in the action %q at %v s", a.name, a.at)
		}
	}
	s.sleepUntil(end)
	s.check(end)
}

func (s *Scenario) sleepUntil(at float64) { time.Sleep(time.Until(s.t0.Add(Seconds(at)))) }

func (s *Scenario) check(end float64) {
	s.t.Helper()
	ok := true
	for _, sink := range s.sinks {
		var wants []want
		for _, w := range s.wants {
			if w.hi > end {
				s.t.Fatalf("BUG: wanted until %v s, but the scenario ends at %v s", w.hi, end)
			}
			if w.sink == sink {
				wants = append(wants, w)
			}
		}
		for _, problem := range checkArrivals(s.t0, wants, sink.Arrivals()) {
			ok = false
			s.t.Errorf("%s: %s", sink.Name, problem)
		}
		if !UnderTest(s.t).Oracle {
			for _, problem := range checkIDs(sink.Arrivals()) {
				s.t.Errorf("%s: %s", sink.Name, problem)
			}
		}
	}
	if !ok && s.maxLateness > latenessThreshold {
		s.t.Logf("note: this machine is busy; an action began %v late", s.maxLateness)
	}
}

// Expect waits until the sink has accepted as many notifications as are given, and checks that it
// has accepted exactly those since t0, the origin of the alerts' times. Use it instead of a
// Scenario if the test is not about timing.
func (s *Sink) Expect(t testing.TB, t0 time.Time, timeout time.Duration, all ...Notification) {
	t.Helper()
	s.Await(len(all), timeout)
	arrivals := s.Arrivals()
	var wants []want
	for _, n := range all {
		wants = append(wants, want{s, 0, time.Since(t0).Seconds(), n})
	}
	problems := checkArrivals(t0, wants, arrivals)
	if !UnderTest(t).Oracle {
		problems = append(problems, checkIDs(arrivals)...)
	}
	if len(problems) > 0 {
		t.Fatalf("%s: %s", s.Name, strings.Join(problems, "\n"))
	}
}

// checkArrivals compares a sink's accepted requests with the expected notifications and returns the
// problems. Each arrival is matched to the first expectation that it satisfies.
func checkArrivals(t0 time.Time, wants []want, arrivals []Arrival) []string {
	var problems []string
	unmet := slices.Clone(wants)
	var unexpected []Arrival
	for _, a := range arrivals {
		if a.Problem != "" {
			problems = append(problems, fmt.Sprintf("a request at %s is not a notification: %s", formatOffset(t0, a.At), a.Problem))
			continue
		}
		if !a.Accepted() {
			continue
		}
		i := slices.IndexFunc(unmet, func(w want) bool {
			return w.covers(t0, a.At) && len(w.notification.differences(a.Message, t0)) == 0
		})
		if i < 0 {
			unexpected = append(unexpected, a)
			continue
		}
		unmet = slices.Delete(unmet, i, i+1)
	}
	for _, a := range unexpected {
		problems = append(problems, describeUnexpected(t0, unmet, a))
	}
	for _, w := range unmet {
		problems = append(problems, fmt.Sprintf("missing notification between %.2f and %.2f s: %v", w.lo, w.hi, w.notification))
	}
	return problems
}

// describeUnexpected describes how an arrival differs from the closest unmet expectation.
func describeUnexpected(t0 time.Time, unmet []want, a Arrival) string {
	text := fmt.Sprintf("unwanted notification at %s: %s", formatOffset(t0, a.At), a.Message)
	var nearest []string
	for _, w := range unmet {
		d := w.notification.differences(a.Message, t0)
		if !w.covers(t0, a.At) {
			d = append(d, fmt.Sprintf("it came at %s, want between %.2f and %.2f s", formatOffset(t0, a.At), w.lo, w.hi))
		}
		if nearest == nil || len(d) < len(nearest) {
			nearest = d
		}
	}
	if nearest != nil {
		text += "\n    closest expectation: " + strings.Join(nearest, "\n      ")
	}
	return text
}

func (w want) covers(t0, at time.Time) bool {
	s := at.Sub(t0).Seconds()
	return s >= w.lo && s <= w.hi
}

func formatOffset(t0, at time.Time) string { return fmt.Sprintf("%.3f s", at.Sub(t0).Seconds()) }

// checkIDs checks that every request has a delivery ID and that no ID is accepted twice.
func checkIDs(arrivals []Arrival) []string {
	var problems []string
	seen := map[string]bool{}
	for _, a := range arrivals {
		id := a.Header.Get("Idempotency-Key")
		switch {
		case id == "":
			problems = append(problems, "a notification has no Idempotency-Key")
		case a.Accepted() && seen[id]:
			problems = append(problems, "two notifications were accepted with the Idempotency-Key "+id)
		}
		if a.Accepted() {
			seen[id] = true
		}
	}
	return problems
}
