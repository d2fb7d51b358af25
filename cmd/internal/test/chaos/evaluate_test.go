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
	return chaos.Workload{Alerts: alerts, Length: 200}
}

func fires(spans ...chaos.Span) chaos.AlertTimeline { return chaos.AlertTimeline{Firing: spans} }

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
	again := fires(chaos.Span{From: 0, To: 50}, chaos.Span{From: 100, To: 1e9})
	type counts struct{ missed, dup, same, wrong, unresolved, perState int }
	tests := []struct {
		name          string
		workload      chaos.Workload
		notifications []chaos.Notification
		want          counts
	}{
		{"all well", oneGroup(short), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a")}, counts{}},
		{"in any order", oneGroup(short), []chaos.Notification{notified(72, "2", "", "a"), notified(2, "1", "a", "")}, counts{}},
		{"silence", oneGroup(short), nil, counts{missed: 1}},
		{"only the end", oneGroup(short), []chaos.Notification{notified(72, "1", "", "a")}, counts{}},
		{"no end", oneGroup(short), []chaos.Notification{notified(2, "1", "a", "")}, counts{unresolved: 1}},
		{"an end too late to be due", oneGroup(fires(chaos.Span{From: 0, To: 190})), []chaos.Notification{notified(2, "1", "a", "")}, counts{}},
		{"a start too late to be due", oneGroup(fires(chaos.Span{From: 190, To: 1e9})), nil, counts{}},
		{"too short to be due", oneGroup(fires(chaos.Span{From: 10, To: 20})), nil, counts{}},
		{"short, and its end is not notified", oneGroup(fires(chaos.Span{From: 10, To: 20})), []chaos.Notification{notified(12, "1", "a", "")}, counts{unresolved: 1}},
		{"twice", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(17, "2", "a", "")}, counts{dup: 1, perState: 1}},
		{"twice with one ID", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(17, "1", "a", "")}, counts{dup: 1, same: 1, perState: 1}},
		{"no ID is not the same ID", oneGroup(long), []chaos.Notification{notified(2, "", "a", ""), notified(17, "", "a", "")}, counts{dup: 1, perState: 1}},
		{"three times", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(17, "1", "a", ""), notified(32, "1", "a", "")}, counts{dup: 2, same: 2, perState: 2}},
		{"the end twice", oneGroup(short), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a"), notified(87, "2", "", "a")}, counts{dup: 1, same: 1, perState: 1}},
		{"old news after newer", oneGroup(short), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a"), notified(80, "1", "a", "")}, counts{dup: 1, same: 1, perState: 1}},
		{"resolved while it fires", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a")}, counts{wrong: 1}},
		{"and put right after", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a"), notified(107, "3", "a", "")}, counts{wrong: 1, dup: 1, perState: 1}},
		{"fires again", oneGroup(again), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a"), notified(102, "3", "a", "")}, counts{}},
		{"fires again and is not notified", oneGroup(again), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a")}, counts{missed: 1}},
		{"resolved just as it fires again", oneGroup(again), []chaos.Notification{notified(2, "1", "a", ""), notified(100.5, "2", "", "a"), notified(102, "3", "a", "")}, counts{}},
		{"resolved after it fires again", oneGroup(again), []chaos.Notification{notified(2, "1", "a", ""), notified(72, "2", "", "a"), notified(104, "2", "", "a"), notified(106, "3", "a", "")}, counts{wrong: 1}},
		{"one more alert is news", oneGroup(long, fires(chaos.Span{From: 10, To: 1e9})), []chaos.Notification{notified(2, "1", "a", ""), notified(37, "2", "ab", "")}, counts{}},
		{"one fewer alert is news", oneGroup(long, short), []chaos.Notification{notified(2, "1", "ab", ""), notified(72, "2", "a", "b")}, counts{}},
		{"the rest again is not", oneGroup(long, short), []chaos.Notification{notified(2, "1", "ab", ""), notified(72, "2", "a", "b"), notified(107, "3", "a", "")}, counts{dup: 1, perState: 1}},
		{"one of a group is missed", oneGroup(long, fires(chaos.Span{From: 10, To: 1e9})), []chaos.Notification{notified(2, "1", "a", "")}, counts{missed: 1}},
		{"an unknown alert", oneGroup(long), []chaos.Notification{notified(2, "1", "a", ""), notified(3, "2", "z", "")}, counts{wrong: 1}},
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

// Duplicates are counted separately for each receiver.
func TestEvaluateSeparatesReceivers(t *testing.T) {
	t.Parallel()
	a, b := notified(2, "1", "a", ""), notified(3, "2", "a", "")
	b.Receiver = "second"
	if v := chaos.Evaluate(oneGroup(fires(chaos.Span{From: 0, To: 1e9})), []chaos.Notification{a, b}); len(v.Duplicates) != 0 {
		t.Errorf("sent to two receivers, got %+v", v)
	}
	c := b
	c.At = 9
	if v := chaos.Evaluate(oneGroup(fires(chaos.Span{From: 0, To: 1e9})), []chaos.Notification{a, b, c}); len(v.Duplicates) != 1 {
		t.Errorf("sent twice to one of two receivers, got %+v", v)
	}
}

// The delay of a group is measured from its first alert.
func TestEvaluateMeasuresFirstDelay(t *testing.T) {
	t.Parallel()
	s := oneGroup(fires(chaos.Span{From: 10, To: 1e9}), fires(chaos.Span{From: 20, To: 1e9}))
	v := chaos.Evaluate(s, []chaos.Notification{notified(47, "2", "ab", ""), notified(12.5, "1", "a", "")})
	if len(v.First) != 1 || v.First[0].From != 10 || v.First[0].Delay != 2.5 {
		t.Errorf("first notifications %+v, want one of 2.5 s from 10", v.First)
	}
	if p50, most := v.Delays(chaos.Span{From: 0, To: 11}); p50 != 2.5 || most != 2.5 {
		t.Errorf("delays %v and %v, want 2.5 both", p50, most)
	}
	if _, most := v.Delays(chaos.Span{From: 11, To: 100}); most != 0 {
		t.Errorf("delay of groups that began after 11 s: %v, want none", most)
	}
}

// Every change in the standard workload must be due before the run ends, or Evaluate would not
// notice missing notifications.
func TestStandardWorkload(t *testing.T) {
	t.Parallel()
	s := chaos.Plan{From: 24, To: 58}.Workload()
	if n := s.Groups(); n != 30 {
		t.Errorf("%d groups, want 30", n)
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
