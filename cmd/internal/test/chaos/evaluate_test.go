//go:build linux

package chaos_test

import (
	"testing"

	"tocsin/cmd/internal/test/chaos"
)

// oneGroup returns a workload of one group with the given alerts.
func oneGroup(alerts ...chaos.AlertTimeline) chaos.Workload {
	for i := range alerts {
		alerts[i].Group = "g"
		alerts[i].Instance = string(rune('a' + i))
	}
	return chaos.Workload{Alerts: alerts, Length: 200, Timing: chaos.Timing{Wait: 2, Interval: 35}}
}

func fires(spans ...chaos.Span) chaos.AlertTimeline { return chaos.AlertTimeline{Firing: spans} }

// notified returns a notification of group g. Each letter of firing and resolved names an alert.
func notified(at float64, id, firing, resolved string) chaos.Notification {
	split := func(s string) (out []string) {
		for _, r := range s {
			out = append(out, string(r))
		}
		return out
	}
	return chaos.Notification{At: at, Group: "g", ID: id, Firing: split(firing), Resolved: split(resolved), Node: "n1"}
}

// TestEvaluate covers each kind of anomaly, and similar cases that are correct.
func TestEvaluate(t *testing.T) {
	t.Parallel()
	short := fires(chaos.Span{From: 0, To: 50})
	long := fires(chaos.Span{From: 0, To: 1e9})
	firesTwice := fires(chaos.Span{From: 0, To: 50}, chaos.Span{From: 100, To: 1e9})
	type counts struct{ missed, dup, same, falseResolves, unresolved, perState int }
	tests := []struct {
		name          string
		workload      chaos.Workload
		notifications []chaos.Notification
		want          counts
	}{
		{"firing and resolved are notified", oneGroup(short), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a")}, counts{}},
		{"notifications out of order", oneGroup(short), []chaos.Notification{notified(72, "2", "", "a"), notified(2, "1", "a", "")}, counts{}},
		{"no notifications", oneGroup(short), nil, counts{missed: 1}},
		{"only the resolution is notified", oneGroup(short), []chaos.Notification{notified(72, "1", "", "a")}, counts{missed: 1}},
		{"the resolution is not notified", oneGroup(short), []chaos.Notification{notified(2, "1", "a", "")}, counts{unresolved: 1}},
		{"resolves too close to the end of the run to be due", oneGroup(fires(chaos.Span{From: 0, To: 190})), []chaos.Notification{notified(2, "1", "a", "")}, counts{}},
		{"fires too close to the end of the run to be due", oneGroup(fires(chaos.Span{From: 190, To: 1e9})), nil, counts{}},
		{"fires too briefly to be due", oneGroup(fires(chaos.Span{From: 10, To: 20})), nil, counts{}},
		{"brief alert notified as firing but not as resolved", oneGroup(fires(chaos.Span{From: 10, To: 20})), []chaos.Notification{notified(12, "1", "a", "")}, counts{unresolved: 1}},
		{"duplicate with a new ID", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(17, "2", "a", "")}, counts{dup: 1, perState: 1}},
		{"duplicate with the same ID", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(17, "1", "a", "")}, counts{dup: 1, same: 1, perState: 1}},
		{"duplicate without an ID", oneGroup(long), []chaos.Notification{notified(2, "", "a", ""), notified(17, "", "a", "")}, counts{dup: 1, perState: 1}},
		{"two duplicates", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(17, "1", "a", ""), notified(32, "1", "a", "")}, counts{dup: 2, same: 2, perState: 2}},
		{"duplicate of the resolution", oneGroup(short), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a"), notified(87, "2", "", "a")}, counts{dup: 1, same: 1, perState: 1}},
		{"firing is repeated after the resolution", oneGroup(short), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a"), notified(80, "1", "a", "")}, counts{dup: 1, same: 1, perState: 1}},
		{"resolved while it fires", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a")}, counts{falseResolves: 1}},
		{"false resolve followed by a new firing notification", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a"), notified(107, "3", "a", "")}, counts{falseResolves: 1, dup: 1, perState: 1}},
		{"fires again", oneGroup(firesTwice), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a"), notified(102, "3", "a", "")}, counts{}},
		{"fires again and is not notified", oneGroup(firesTwice), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a")}, counts{missed: 1}},
		{"resolved just as it fires again", oneGroup(firesTwice), []chaos.Notification{notified(2, "1", "a", ""), notified(100.5, "2", "", "a"), notified(102, "3", "a", "")}, counts{}},
		{"resolved after it fires again", oneGroup(firesTwice), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a"), notified(104, "2", "", "a"), notified(106, "3", "a", "")}, counts{falseResolves: 1}},
		{"a new alert in the group is not a duplicate", oneGroup(long, fires(chaos.Span{From: 10, To: 1e9})), []chaos.Notification{notified(2, "1", "a", ""), notified(37, "2", "ab", "")}, counts{}},
		{"a resolved alert in the group is not a duplicate", oneGroup(long, short), []chaos.Notification{notified(2, "1", "ab", ""), notified(72, "2", "a", "b")}, counts{}},
		{"repeating the remaining alert is a duplicate", oneGroup(long, short), []chaos.Notification{notified(2, "1", "ab", ""), notified(72, "2", "a", "b"), notified(107, "3", "a", "")}, counts{dup: 1, perState: 1}},
		{"one alert of a group is missed", oneGroup(long, fires(chaos.Span{From: 10, To: 1e9})), []chaos.Notification{notified(2, "1", "a", "")}, counts{missed: 1}},
		{"an unknown alert", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(3, "2", "z", "")}, counts{falseResolves: 1}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			v := chaos.Evaluate(tt.workload, tt.notifications)
			got := counts{len(v.Missed), len(v.Duplicates), v.SameID, len(v.FalseResolves), len(v.Unresolved), v.PerState}
			if got != tt.want {
				t.Errorf("got %+v, want %+v\n%+v", got, tt.want, v)
			}
		})
	}
}

func TestEvaluateFollowsEachFiring(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name       string
		outage     chaos.Span
		notifiedAt []float64
		lost, late int
	}{
		{name: "both on time", notifiedAt: []float64{2, 145}},
		{name: "both lost", lost: 2},
		{name: "the second lost", notifiedAt: []float64{2}, lost: 1},
		{name: "the second late", notifiedAt: []float64{2, 146}, late: 1},
		{name: "delayed by an outage", outage: chaos.Span{From: 130, To: 140}, notifiedAt: []float64{2, 160}},
		{name: "late despite an outage", outage: chaos.Span{From: 130, To: 140}, notifiedAt: []float64{2, 166}, late: 1},
		{name: "late after an outage", outage: chaos.Span{From: 80, To: 90}, notifiedAt: []float64{2, 146}, late: 1},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := oneGroup(chaos.AlertTimeline{Firing: []chaos.Span{{From: 0, To: 50}, {From: 100, To: 150}}, FiringOnly: true})
			w.Outage = tt.outage
			var notifications []chaos.Notification
			for _, at := range tt.notifiedAt {
				notifications = append(notifications, notified(at, "", "a", ""))
			}
			v := chaos.Evaluate(w, notifications)
			if v.Firings != 2 || len(v.Lost) != tt.lost || len(v.Late) != tt.late {
				t.Errorf("got %+v, want 2 firings, %d lost and %d late", v, tt.lost, tt.late)
			}
			if len(v.Unresolved) > 0 {
				t.Errorf("Unresolved = %+v, want none without send_resolved", v.Unresolved)
			}
		})
	}
}

// Duplicates are counted separately for each receiver.
func TestEvaluateSeparatesReceivers(t *testing.T) {
	t.Parallel()
	a, b := notified(2, "1", "a", ""), notified(3, "2", "a", "")
	b.Receiver = "second"
	if v := chaos.Evaluate(oneGroup(fires(chaos.Span{From: 0, To: 1e9})), []chaos.Notification{a, b}); len(v.Duplicates) != 0 {
		t.Errorf("one notification to each of two receivers: got %+v, want no duplicates", v)
	}
	c := b
	c.At = 9
	if v := chaos.Evaluate(oneGroup(fires(chaos.Span{From: 0, To: 1e9})), []chaos.Notification{a, b, c}); len(v.Duplicates) != 1 {
		t.Errorf("two notifications to the second receiver: got %+v, want one duplicate", v)
	}
}

// The delay of a group is measured from its first alert.
func TestEvaluateMeasuresFirstDelay(t *testing.T) {
	t.Parallel()
	s := oneGroup(fires(chaos.Span{From: 10, To: 1e9}), fires(chaos.Span{From: 20, To: 1e9}))
	v := chaos.Evaluate(s, []chaos.Notification{notified(47, "2", "ab", ""), notified(12.5, "1", "a", "")})
	if len(v.First) != 1 || v.First[0].From != 10 || v.First[0].Delay != 2.5 {
		t.Errorf("First = %+v, want one entry with From 10 and Delay 2.5", v.First)
	}
	if p50, longest := v.Delays(chaos.Span{From: 0, To: 11}); p50 != 2.5 || longest != 2.5 {
		t.Errorf("Delays() = %v, %v; want 2.5, 2.5", p50, longest)
	}
	if _, longest := v.Delays(chaos.Span{From: 11, To: 100}); longest != 0 {
		t.Errorf("longest delay of the groups that began after 11 s = %v, want 0", longest)
	}
}

// Every change in the standard workload must be due before the run ends, or Evaluate would not
// notice missing notifications.
func TestStandardWorkload(t *testing.T) {
	t.Parallel()
	s := chaos.Plan{From: 24, To: 58}.Workload()
	if n := s.Groups(); n != 30 {
		t.Errorf("Groups() = %d, want 30", n)
	}
	v := chaos.Evaluate(s, nil)
	if len(v.Missed) < 29 {
		t.Errorf("without notifications, %d of 30 groups are missed, want nearly all", len(v.Missed))
	}
	var notifications []chaos.Notification
	for _, a := range s.Alerts {
		notifications = append(notifications, chaos.Notification{At: a.Firing[0].From + 2, Group: a.Group, Firing: []string{a.Instance}})
	}
	v = chaos.Evaluate(s, notifications)
	if len(v.Missed) != 0 || len(v.Unresolved) != 12 {
		t.Errorf("%d missed and %d unresolved, want 0 and 12: %+v", len(v.Missed), len(v.Unresolved), v)
	}
}
