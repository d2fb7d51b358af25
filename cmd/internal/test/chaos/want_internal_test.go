//go:build linux

package chaos

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// TestWant covers each kind of violation and its allowed counterpart.
func TestWant(t *testing.T) {
	t.Parallel()
	oneAnomaly := []Anomaly{{At: 50}}
	delay := func(d float64) []FirstDelay { return []FirstDelay{{Group: "g", From: 10, Delay: d}} }
	slow := []Post{{At: 5, Took: time.Second, Code: 200}}
	busy := append([]Post{{At: 5, Node: controlName, Took: 500 * time.Millisecond, Code: 200}}, slow...)
	tests := []struct {
		name           string
		want           Want
		got            Verdict
		posts          []Post
		wantViolations int
	}{
		{"no anomalies", Want{}, Verdict{}, nil, 0},
		{"missed", Want{}, Verdict{Missed: oneAnomaly}, nil, 1},
		{"false resolve", Want{}, Verdict{FalseResolves: oneAnomaly}, nil, 1},
		{"missed resolve", Want{}, Verdict{Unresolved: oneAnomaly}, nil, 1},
		{"duplicate", Want{}, Verdict{Duplicates: oneAnomaly, PerState: 1}, nil, 1},
		{"allowed duplicate", Want{Duplicates: 1}, Verdict{Duplicates: oneAnomaly, PerState: 1}, nil, 0},
		{"one duplicate per state", Want{PerState: 1}, Verdict{Duplicates: oneAnomaly, PerState: 1}, nil, 0},
		{"two duplicates per state", Want{PerState: 1}, Verdict{Duplicates: oneAnomaly, PerState: 2}, nil, 1},
		{"duplicate with a new ID", Want{PerState: 1, SameID: true}, Verdict{Duplicates: oneAnomaly, PerState: 1}, nil, 1},
		{"duplicate with the same ID", Want{PerState: 1, SameID: true}, Verdict{Duplicates: oneAnomaly, PerState: 1, SameID: 1}, nil, 0},
		{"duplicate after QuietFrom", Want{PerState: 1, QuietFrom: 40}, Verdict{Duplicates: oneAnomaly, PerState: 1}, nil, 1},
		{"duplicate before QuietFrom", Want{PerState: 1, QuietFrom: 60}, Verdict{Duplicates: oneAnomaly, PerState: 1}, nil, 0},
		{"first notification in time", Want{First: firstWithin(3)}, Verdict{First: delay(3)}, nil, 0},
		{"first notification late", Want{First: firstWithin(3)}, Verdict{First: delay(3.1)}, nil, 1},
		{"first notification late, but outside the checked span", Want{First: []FirstWant{{Span{20, 30}, 3}}}, Verdict{First: delay(9)}, nil, 0},
		{"no requests", Want{Posts: &PostWant{Span{0, 9}, 0.05}}, Verdict{}, nil, 1},
		{"slow requests", Want{Posts: &PostWant{Span{0, 9}, 0.05}}, Verdict{}, slow, 1},
		{"slow requests, but the control server is slow too", Want{Posts: &PostWant{Span{0, 9}, 0.05}}, Verdict{}, busy, 0},
		{"requests slower than the control server explains", Want{Posts: &PostWant{Span{0, 9}, 0.05}}, Verdict{}, append([]Post{{At: 5, Took: 1051 * time.Millisecond, Code: 200}}, busy[0]), 1},
		{"requests to the control server only", Want{Posts: &PostWant{Span{0, 9}, 0.05}}, Verdict{}, busy[:1], 1},
		{"requests within the limit", Want{Posts: &PostWant{Span{0, 9}, 2}}, Verdict{}, slow, 0},
		{"refused requests", Want{Posts: &PostWant{Span{0, 9}, 2}}, Verdict{}, []Post{{At: 5, Code: 503}}, 1},
	}
	for _, tt := range tests {
		if got := tt.want.violations(tt.got, tt.posts, &noise{}); len(got) != tt.wantViolations {
			t.Errorf("%s: got violations %q, want %d", tt.name, got, tt.wantViolations)
		}
	}
}

// After the leader's disk recovers, an ended group's resolved notification may be repeated twice. The
// scenario's other limits still apply.
func TestRepeatedEndsAfterSlowFsync(t *testing.T) {
	t.Parallel()
	all := All()
	slowLeader := all[slices.IndexFunc(all, func(sc Scenario) bool { return sc.Name == "slow fsync (1 s) of the leader" })]
	for _, sc := range all {
		if sc.Want.RepeatedEndsFrom != 0 && sc.Name != slowLeader.Name {
			t.Errorf("%s allows repeated ends too", sc.Name)
		}
	}

	workload := Workload{Length: 120, Timing: shortTiming}
	workload.add("ended", 0, Span{0, 30}, false, forever)
	workload.add("ended too", 0, Span{0, 30}, false, forever)
	workload.add("firing", 0, Span{0, forever}, false, forever)
	workload.add("mixed", 0, Span{0, 30}, false, forever)
	workload.Alerts = append(workload.Alerts, AlertTimeline{Group: "mixed", Instance: "b", Firing: []Span{{0, forever}}})
	firing := func(at float64, group, id string) Notification {
		return Notification{At: at, Group: group, ID: id, Firing: []string{"a"}}
	}
	resolved := func(at float64, group, id string) Notification {
		return Notification{At: at, Group: group, ID: id, Resolved: []string{"a"}}
	}
	correct := []Notification{
		firing(2, "ended", "f"), resolved(40, "ended", "r"),
		firing(2, "ended too", "f"), resolved(40, "ended too", "r"),
		firing(2, "firing", "f"),
		{At: 2, Group: "mixed", ID: "f", Firing: []string{"a", "b"}},
		{At: 40, Group: "mixed", ID: "r", Firing: []string{"b"}, Resolved: []string{"a"}},
	}
	const before, after = faultEnd - 0.1, faultEnd + 12
	twice := []Notification{
		resolved(faultEnd, "ended", "r"), resolved(after, "ended", "new"),
		resolved(after, "ended too", "new"), resolved(after, "ended too", "newer"),
	}
	for _, tt := range []struct {
		name string
		// extra is sent in addition to correct and twice.
		extra []Notification
		want  string
	}{
		{"two repeats for each ended group", nil, ""},
		{"third repeat with a new ID", []Notification{resolved(after, "ended", "newer")}, "repeated more than 2 times"},
		{"third repeat with the same ID", []Notification{resolved(after, "ended", "r")}, "repeated more than 2 times"},
		{"three other duplicates", slices.Repeat([]Notification{firing(after, "firing", "f")}, 3), ""},
		{"four other duplicates", slices.Repeat([]Notification{firing(after, "firing", "f")}, 4), "duplicates: got 4"},
		{"four repeats before the recovery", slices.Repeat([]Notification{resolved(before, "ended", "r")}, 4), "duplicates: got 4"},
		{"new ID before the recovery", []Notification{resolved(before, "ended", "early")}, "new ID"},
		{"new ID for a firing group", []Notification{firing(after, "firing", "new")}, "new ID"},
		{"new ID for an ended group as firing", []Notification{firing(after, "ended", "stale")}, "new ID"},
		{"new ID for the end of one alert in a firing group", []Notification{resolved(after, "mixed", "new")}, "new ID"},
		{"new ID for a notification without alerts", []Notification{{At: after, Group: "ended", ID: "empty"}}, "new ID"},
		{"false resolve", []Notification{resolved(after, "firing", "new")}, "false resolves"},
	} {
		verdict := Evaluate(workload, slices.Concat(correct, twice, tt.extra))
		got := strings.Join(slowLeader.Want.violations(verdict, nil, &noise{}), "; ")
		if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s: got violations %q, want %q", tt.name, got, tt.want)
		}
	}

	late := slices.Clone(correct)
	late[0].At = 11
	for want, notifications := range map[string][]Notification{
		"missed: got 1":          slices.Delete(slices.Clone(correct), 4, 5),
		"missed resolves: got 1": correct[:len(correct)-1],
		"notified after 11.00 s": late,
	} {
		got := slowLeader.Want.violations(Evaluate(workload, slices.Concat(notifications, twice)), nil, &noise{})
		if len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got violations %q, want %q", got, want)
		}
	}
}

// A first notification may exceed its deadline only by the delay that machine load and split votes
// caused while it was pending.
func TestLateOnABusyMachine(t *testing.T) {
	t.Parallel()
	want := Want{First: firstWithin(2.5)}
	for _, tt := range []struct {
		name           string
		delay          float64
		noise          noise
		wantViolations int
	}{
		{"idle machine", 2.6, noise{probes: []Span{{10, 10.01}, {12, 12.01}}}, 1},
		{"within the allowance for load", 2.6, noise{probes: []Span{{10, 10.01}, {12, 12.1}}}, 0},
		{"later than the load explains", 3, noise{probes: []Span{{10, 10.01}, {12, 12.1}}}, 1},
		{"load before the alert fired", 2.6, noise{probes: []Span{{8, 9.9}, {12, 12.01}}}, 1},
		{"load at the moment the alert fired", 2.6, noise{probes: []Span{{8, 10.1}}}, 0},
		{"beyond the allowance for one split vote, logged by two nodes", 4.6, noise{splitVotes: []float64{11, 11.1}}, 1},
		{"within the allowance for one split vote, logged by two nodes", 4.4, noise{splitVotes: []float64{11, 11.1}}, 0},
		{"split vote before the alert fired", 4.4, noise{splitVotes: []float64{9}}, 1},
		{"load after the notification", 2.6, noise{probes: []Span{{12, 12.01}, {12.7, 15}}}, 1},
	} {
		verdict := Verdict{First: []FirstDelay{{Group: "g", From: 10, Delay: tt.delay}}}
		if got := want.violations(verdict, nil, &tt.noise); len(got) != tt.wantViolations {
			t.Errorf("%s: got violations %q, want %d", tt.name, got, tt.wantViolations)
		}
	}
}
