package dispatcher_test

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// An alert that was muted at its group's first tick is notified as soon as its time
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

// The end of a silence causes no tick, so a service has until the next one to recover from maintenance.
func TestSilencedAlertWaitsForTheNextTick(t *testing.T) {
	for name, plannedEnd := range map[string]time.Duration{"expires": 6 * minute, "is expired by a user": time.Hour} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, simpleConfig("30s", "5m", "4h"), func(tc *testCluster) {
				tc.silences.put("s", "a", tc.t0, tc.t0.Add(plannedEnd))
				tc.fire("a job=recovers", "a job=stays")
				tc.sleepUntil(6 * minute)
				tc.silences.put("s", "a", tc.t0, time.Now())
				tc.sleepUntil(7 * minute)
				tc.resolve("a job=recovers")
				tc.sleepUntil(20 * minute)
				tc.expect("10m30s hook firing a")
			})
		})
	}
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

// mutedBetween returns a configuration with a group interval of 10 minutes, whose route is muted
// between two times of day.
func mutedBetween(start, end string) string {
	conf := replaceOnce(simpleConfig("1s", "10m", "4h"), "  group_wait", "  routes: [{mute_time_intervals: [quiet]}]\n  group_wait")
	return conf + fmt.Sprintf("\ntime_intervals: [{name: quiet, time_intervals: [{times: [{start_time: %q, end_time: %q}]}]}]\n", start, end)
}

// If the first node does not send, the next node also notifies soon after the time interval ends.
func TestUnblockedAlertIsNotifiedByAnother(t *testing.T) {
	withCluster(t, 2, mutedBetween("00:00", "00:01"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(10 * sec)
		tc.nodes[0].stop()
		tc.nodes = tc.nodes[1:]
		tc.sleepUntil(9 * minute)
		tc.expect("1m1.5s hook firing a")
	})
}

// The group interval counts from the early tick.
func TestUnblockedAlertMovesTheTicks(t *testing.T) {
	withCluster(t, 1, mutedBetween("00:05", "00:25"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(6 * minute)
		tc.fire("b")
		tc.sleepUntil(29 * minute)
		tc.fire("c")
		tc.sleepUntil(36 * minute)
		tc.expect("1s hook firing a", "25m1s hook firing a,b", "35m1s hook firing a,b,c")
	})
}

// The end of a time interval does not move the ticks if its alert was already notified, so it delays
// no other alert.
func TestNotifiedAlertMovesNoTick(t *testing.T) {
	withCluster(t, 1, mutedBetween("00:05", "00:17"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(18 * time.Minute)
		tc.fire("b")
		tc.sleepUntil(30 * time.Minute)
		tc.expect("1s hook firing a", "20m1s hook firing a,b")
	})
}

// An alert that was notified, and then left out of a message while it was silenced, does not
// advance the tick after a time interval, unless it has resolved and fired again.
func TestNotifiedAlertIsNotRepeatedEarly(t *testing.T) {
	for _, c := range []struct {
		firesAgain bool
		want       string
	}{{false, "30m1s hook firing a,b,c"}, {true, "27m1s hook firing a,b,c"}} {
		withCluster(t, 1, mutedBetween("00:18", "00:27"), func(tc *testCluster) {
			tc.fire("a", "b")
			tc.sleepUntil(5 * time.Minute)
			tc.silences.put("s", "a", tc.t0, tc.t0.Add(19*time.Minute))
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
