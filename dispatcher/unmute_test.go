package dispatcher_test

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// An alert that was muted at its group's first tick is notified as soon as its silence or time
// interval ends, not a group interval later.
func TestUnblockedAlertIsNotifiedSoon(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	const inhibits = `
inhibit_rules:
- source_matchers: [sev="critical"]
  target_matchers: [sev="warning"]
`
	// The bubble starts at midnight.
	const hours = `
time_intervals:
- name: early
  time_intervals: [{times: [{start_time: "00:00", end_time: "00:07"}]}]
- name: late
  time_intervals: [{times: [{start_time: "00:07", end_time: "24:00"}]}]
`
	plain := simpleConfig("1s", "1h", "4h")
	silence := func(tc *testCluster, id string, d time.Duration) { tc.silences.put(id, "a", tc.t0, tc.t0.Add(d)) }
	source := func(tc *testCluster, duration time.Duration) {
		for _, n := range tc.nodes {
			n.post(duration, "source sev=critical job=other")
		}
	}
	for _, c := range []struct {
		name, conf string
		begin      func(tc *testCluster)
		later      func(tc *testCluster) // after seven minutes
		at         string
	}{
		{"silence expires", plain, func(tc *testCluster) { silence(tc, "s", 7*time.Minute) }, nil, "7m1s"},
		{"silence is expired by a user", plain, func(tc *testCluster) { silence(tc, "s", 2*time.Hour) }, func(tc *testCluster) { silence(tc, "s", 7*time.Minute-1) }, "7m1s"},
		{"silence is shortened", plain, func(tc *testCluster) { silence(tc, "s", 2*time.Hour) }, func(tc *testCluster) { silence(tc, "s", 8*time.Minute) }, "8m1s"},
		{"silence is extended", plain, func(tc *testCluster) { silence(tc, "s", 8*time.Minute) }, func(tc *testCluster) { silence(tc, "s", 9*time.Minute) }, "9m1s"},
		{"silence is expired while an unrelated one is added", plain, func(tc *testCluster) { silence(tc, "s", 2*time.Hour) }, func(tc *testCluster) {
			tc.silences.put("t", "b", tc.t0, tc.t0.Add(2*time.Hour))
			silence(tc, "s", 7*time.Minute-1)
		}, "7m1s"},
		{"last of two silences", plain, func(tc *testCluster) { silence(tc, "s", 7*time.Minute); silence(tc, "t", 3*time.Minute) }, nil, "7m1s"},
		{"mute time interval", replaceOnce(plain, "  group_wait", "  routes: [{mute_time_intervals: [early]}]\n  group_wait") + hours, nil, nil, "7m1s"},
		{"active time interval", replaceOnce(plain, "  group_wait", "  routes: [{active_time_intervals: [late]}]\n  group_wait") + hours, nil, nil, "7m1s"},
		{"inhibition rule is removed", plain + inhibits, func(tc *testCluster) { source(tc, 2*time.Hour) }, func(tc *testCluster) {
			tc.ledger.setConfig(2)
			for _, n := range tc.nodes {
				n.apply(2, plain)
			}
		}, "7m0s"},
	} {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprint(c.name, " ", nodes), func(t *testing.T) {
				withCluster(t, nodes, c.conf, func(tc *testCluster) {
					if c.begin != nil {
						c.begin(tc)
					}
					tc.fire("a sev=warning job=j")
					tc.sleepUntil(7 * time.Minute)
					if c.later != nil {
						c.later(tc)
					}
					tc.sleepUntil(59 * time.Minute)
					var got []string
					for _, m := range tc.notifications() {
						if m.firing != "source" && m.firing != "" {
							got = append(got, m.String())
						}
					}
					if want := []string{c.at + " hook firing a"}; !slices.Equal(got, want) {
						t.Errorf("notified %v, want %v", got, want)
					}
				})
			})
		}
	}
}

// A silence may be replaced by another within the group wait.
func TestReplacedSilence(t *testing.T) {
	withCluster(t, 1, simpleConfig("30s", "1m", "4h"), func(tc *testCluster) {
		tc.silences.put("s", "a", tc.t0, tc.t0.Add(10*time.Minute))
		tc.fire("a")
		tc.sleepUntil(10*time.Minute + 20*sec)
		tc.silences.put("t", "a", tc.t0.Add(10*time.Minute+20*sec), tc.t0.Add(time.Hour))
		tc.sleepUntil(50 * time.Minute)
		tc.expect()
	})
}

// The end of an inhibition causes no tick, so a service has until the next one to recover.
func TestInhibitedAlertWaitsForTheNextTick(t *testing.T) {
	withCluster(t, 1, simpleConfig("30s", "5m", "4h")+`
inhibit_rules: [{source_matchers: [alertname=host], target_matchers: [job=j]}]
`, func(tc *testCluster) {
		tc.fire("host", "recovers job=j", "stays job=j")
		tc.sleepUntil(6 * minute)
		tc.expect("30s hook firing host")
		tc.resolve("host")
		tc.sleepUntil(7 * minute)
		tc.resolve("recovers job=j")
		tc.sleepUntil(10 * minute)
		tc.expect()
		tc.sleepUntil(11 * minute)
		if got := tc.notifications(); !slices.ContainsFunc(got, func(n notification) bool { return n.firing == "stays" }) {
			tc.t.Errorf("notified %v, want the alert that still fires", got)
		}
	})
}

// If the first node does not send, the next node also notifies soon after the silence ends.
func TestUnblockedAlertIsNotifiedByAnother(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "1h", "4h"), func(tc *testCluster) {
		tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Minute))
		tc.fire("a")
		tc.sleepUntil(10 * sec)
		tc.nodes[0].stop()
		tc.nodes = tc.nodes[1:]
		tc.sleepUntil(50 * time.Minute)
		tc.expect("1m1.5s hook firing a")
	})
}

// While the receiver knows of a firing alert in the group, messages are a group interval apart,
// even if a silence expires.
func TestUnblockedAlertKeepsTheGroupInterval(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10m", "4h"), func(tc *testCluster) {
		tc.silences.put("s", "a", tc.t0, tc.t0.Add(5*time.Minute))
		tc.silences.put("t", "b", tc.t0, tc.t0.Add(25*time.Minute))
		tc.fire("a", "b", "c")
		tc.sleepUntil(29 * time.Minute)
		tc.expect("1s hook firing c", "10m1s hook firing a,c", "25m1s hook firing a,b,c")
		// The group interval counts from that message.
		tc.fire("d")
		tc.sleepUntil(36 * time.Minute)
		tc.expect("35m1s hook firing a,b,c,d")
	})
}

// The end of a silence does not move the ticks if its alert was already notified, so it delays no
// other alert.
func TestNotifiedAlertMovesNoTick(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(11 * time.Minute)
		tc.silences.put("s", "a", tc.t0, tc.t0.Add(17*time.Minute))
		tc.sleepUntil(18 * time.Minute)
		tc.fire("b")
		tc.sleepUntil(30 * time.Minute)
		tc.expect("1s hook firing a", "20m1s hook firing a,b")
	})
}

// An alert that was notified, and then left out of a message while it was silenced, does not
// advance the next tick, unless it has resolved and fired again.
func TestNotifiedAlertIsNotRepeatedEarly(t *testing.T) {
	for _, c := range []struct {
		firesAgain bool
		want       string
	}{{false, "30m1s hook firing a,b,c"}, {true, "27m1s hook firing a,b,c"}} {
		withCluster(t, 1, simpleConfig("1s", "10m", "4h"), func(tc *testCluster) {
			tc.fire("a", "b")
			tc.sleepUntil(5 * time.Minute)
			tc.silences.put("s", "a", tc.t0, tc.t0.Add(27*time.Minute))
			tc.fire("c")
			tc.sleepUntil(11 * time.Minute)
			tc.expect("1s hook firing a,b", "10m1s hook firing b,c")
			if c.firesAgain {
				tc.resolve("a")
				tc.sleepUntil(15 * time.Minute)
				tc.fire("a")
			}
			tc.sleepUntil(35 * time.Minute)
			tc.expect(c.want)
		})
	}
}

// However often a silence flaps, its alert is notified once per repeat interval.
func TestFlappingSilence(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "5m", "1h"), func(tc *testCluster) {
		tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Hour))
		tc.fire("a", "b job=j")
		for i := range 700 {
			tc.sleepUntil(time.Duration(i+1) * 5 * sec)
			end := tc.t0
			if i%2 == 1 {
				end = tc.t0.Add(3 * time.Hour)
			}
			tc.silences.put("s", "a", tc.t0, end)
		}
		tc.sleepUntil(59 * time.Minute)
		tc.expect("1s hook firing b", "6s hook firing a")
	})
}

// Flapping alerts under a flapping silence cause at most two messages per group interval: one
// firing and one resolved.
func TestFlappingSilenceOfFlappingAlerts(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "5m", "1h"), func(tc *testCluster) {
		names := []string{"a", "b", "c", "d", "e"}
		tc.fire("a", "b", "c", "d", "e")
		for i := range 1200 {
			tc.sleepUntil(time.Duration(i+1) * 3 * sec)
			name := names[i%5]
			end := tc.t0
			if i%3 == 1 {
				end = tc.t0.Add(3 * time.Hour)
			}
			tc.silences.put(name, name, tc.t0, end)
			if i%7 < 3 {
				tc.resolve(names[i%4])
			} else {
				tc.fire(names[i%4])
			}
		}
		if got := tc.notifications(); len(got) > 2*12+1 {
			t.Errorf("got %d messages in an hour, want at most two per group interval: %v", len(got), got)
		}
	})
}

// The end of a silence costs a constant number of silence queries per alert. While the silence
// lasts, there are no queries between ticks.
func TestManyAlertsUnderOneSilence(t *testing.T) {
	const groups, each = 300, 10
	withCluster(t, 1, simpleConfig("1s", "1h", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		tc.silences.put("s", "a", tc.t0, tc.t0.Add(30*time.Minute))
		tc.silences.put("t", "b", tc.t0, tc.t0.Add(30*time.Minute))
		var specs []string
		for i := range groups * each {
			specs = append(specs, fmt.Sprintf("a job=%d i=%d", i%groups, i))
		}
		n.fire(specs...)
		tc.sleepUntil(2 * sec)
		queries := func() int { return int(gauge(t, n, "alertmanager_silences_queries_total")) }
		before := queries()
		for i := range 20 { // changes of other silences
			tc.sleepUntil(time.Duration(i+1) * time.Minute)
			tc.silences.put("t", "b", tc.t0, tc.t0.Add(time.Duration(40+i)*time.Minute))
		}
		if now := queries(); now != before {
			t.Errorf("%v queries while the silence was active, want 0", now-before)
		}
		tc.sleepUntil(30*time.Minute + 3*sec)
		if got := len(tc.notifications()); got != groups {
			t.Errorf("%d of %d groups notified", got, groups)
		}
		// One query for the inspection, one for the tick, and one before the send.
		if now := queries(); now-before != 3*groups*each {
			t.Errorf("%v queries for %d alerts, want three per alert", now-before, groups*each)
		}
	})
}

// An alert that fires again is notified after the group wait, even right after the group's "all
// resolved" message.
func TestFiringAgainWaitsForTheGroupWaitOnly(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "1h", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		tc.sleepUntil(5 * sec)
		n.resolve("a")
		tc.sleepUntil(time.Hour + 2*sec)
		tc.expect("1s hook firing a", "1h0m1s hook resolved a")
		n.fire("a")
		tc.sleepUntil(time.Hour + time.Minute)
		tc.expect("1h0m3s hook firing a")
	})
}

// For the next alert, a group with only muted alerts behaves like a new group.
func TestMutedAlertsDoNotDelayOthers(t *testing.T) {
	withCluster(t, 2, simpleConfig("30s", "1h", "4h"), func(tc *testCluster) {
		tc.silences.put("s", "a", tc.t0, tc.t0.Add(9*time.Hour))
		tc.fire("a")
		tc.sleepUntil(5 * time.Minute)
		tc.fire("b")
		tc.sleepUntil(5*time.Minute + 10*sec)
		tc.fire("c")
		tc.sleepUntil(6 * time.Minute)
		tc.expect("5m30s hook firing b,c")
	})
}

// A reload does not restart the group wait.
func TestReloadKeepsTheGroupWait(t *testing.T) {
	conf := simpleConfig("30s", "1h", "4h")
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		for i := range 5 {
			tc.sleepUntil(time.Duration(5*(i+1)) * sec)
			tc.ledger.setConfig(uint64(i + 2))
			n.apply(uint64(i+2), conf)
		}
		tc.sleepUntil(time.Minute)
		tc.expect("30s hook firing a")
	})
}
