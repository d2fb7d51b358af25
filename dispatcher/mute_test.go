package dispatcher_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

// I2: an alert that resolves while it is silenced does not cause a second resolved
// notification for another alert of its group.
func TestEndedMutedRepeatsNoResolution(t *testing.T) {
	for _, when := range []string{"before the tick", "at the grant"} {
		t.Run(when, func(t *testing.T) {
			withCluster(t, 1, simpleConfig("1s", "10s", "4h")+likeChat, func(tc *testCluster) {
				tc.fire("a", "b")
				tc.sleepUntil(5 * sec)
				tc.resolve("a")
				tc.sleepUntil(15 * sec)
				tc.fire("a") // between two ticks, so the receiver is not notified
				tc.sleepUntil(16 * sec)
				silence := func() { tc.silences.put("s", "b", tc.t0, tc.t0.Add(time.Minute)) }
				if when == "at the grant" {
					tc.ledger.onGrant = silence
				} else {
					silence()
				}
				tc.resolve("a", "b")
				tc.sleepUntil(2 * time.Minute)
				tc.fire("b")
				tc.sleepUntil(3 * time.Minute)
				tc.expect("1s hook firing a,b", "11s hook firing b resolved a", "2m1s hook firing b")
			})
		})
	}
}

// An alert that resolved while it was muted is still in the store when the muting has ended. A
// restart or a reload groups it again, which must not cause a notification.
func TestEndedMutedIsNotNotifiedByRebuiltGroup(t *testing.T) {
	conf := simpleConfig("1s", "10s", "4h") + `
inhibit_rules: [{source_matchers: [alertname=source], target_matchers: [alertname=a]}]
` + likeChat
	for _, mute := range []string{"silence", "inhibition"} {
		for _, rebuild := range []string{"restart", "reload"} {
			t.Run(mute+"/"+rebuild, func(t *testing.T) {
				withCluster(t, 1, conf, func(tc *testCluster) {
					tc.fire("a", "b")
					tc.sleepUntil(5 * sec)
					if mute == "silence" {
						tc.silences.put("s", "a", time.Now(), tc.t0.Add(40*sec))
					} else {
						tc.nodes[0].post(35*sec, "source job=other")
					}
					tc.sleepUntil(15 * sec)
					tc.resolve("a")
					tc.sleepUntil(minute)
					tc.clearNotifications()
					if rebuild == "restart" {
						tc.restartAll(conf)
					} else {
						tc.nodes[0].apply(1, conf)
					}
					tc.sleepUntil(2 * minute)
					tc.expect()
				})
			})
		}
	}
}

// I1: a resolved notification that is being retried survives a restart or a reload, even if its alert
// was muted when it resolved.
func TestEndedMutedIsRetriedByRebuiltGroup(t *testing.T) {
	for _, resolveMuted := range []string{"false", "true"} {
		conf := simpleConfig("1s", "10s", "4h") + tocsinSeparator + "receivers: {hook: {resolve_muted: " + resolveMuted + "}}"
		for _, rebuild := range []string{"restart", "reload"} {
			t.Run(rebuild+"/resolve_muted="+resolveMuted, func(t *testing.T) {
				withCluster(t, 1, conf, func(tc *testCluster) {
					tc.breakReceiver("hook", 5*sec, 40*sec, failsWith("503"))
					tc.fire("a")
					tc.sleepUntil(12 * sec)
					tc.silences.put("s", "a", time.Now(), tc.t0.Add(18*sec)) // ends before the next tick
					tc.sleepUntil(15 * sec)
					tc.resolve("a")
					tc.sleepUntil(30 * sec)
					if rebuild == "restart" {
						tc.restartAll(conf)
					} else {
						tc.nodes[0].apply(1, conf)
					}
					tc.sleepUntil(40 * sec)
					tc.clearNotifications()
					tc.sleepUntil(3 * minute)
					if got := tc.sentTo("hook"); len(got) != 1 || !strings.HasSuffix(got[0], "hook resolved a") {
						tc.t.Fatalf("notified %q, want one resolved notification", got)
					}
				})
			})
		}
	}
}

// I17: a silenced alert that only times out on an isolated node has not ended. The ledger
// keeps it, so it is not notified again when the silence expires.
func TestIsolatedNodeKeepsMutedTimeouts(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(20*sec, "a")
		tc.sleepUntil(2 * sec)
		tc.expect("1s hook firing a")
		tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Minute))
		partition(3, n)
		tc.sleepUntil(30 * sec)
		n.fire("other job=x") // a source still reaches the node
		tc.sleepUntil(50 * sec)
		n.regainQuorum()
		n.fire("a")
		tc.clearNotifications()
		tc.sleepUntil(2 * time.Minute)
		tc.expect()
	})
}

func TestTimeIntervals(t *testing.T) {
	// The bubble begins at midnight, UTC, of a Saturday.
	conf := simpleConfig("1s", "10m", "4h") + `
time_intervals:
- name: night
  time_intervals: [{times: [{start_time: "00:00", end_time: "01:00"}]}]
- name: day
  time_intervals: [{times: [{start_time: "01:00", end_time: "24:00"}]}]
`
	muted := replaceOnce(conf, "  group_by", "  routes:\n  - receiver: hook\n    matchers: [job = m]\n    mute_time_intervals: [night]\n  - receiver: hook\n    matchers: [job = a]\n    active_time_intervals: [day]\n  group_by")
	withCluster(t, 1, muted, func(tc *testCluster) {
		n := tc.nodes[0]
		for _, s := range []string{"muted job=m", "active job=a"} {
			n.Post([]alert.Alert{newAlert(s, time.Now(), time.Now().Add(9*time.Hour), time.Now())})
		}
		tc.sleepUntil(30 * time.Minute)
		tc.expect()
		for _, g := range n.Groups(allGroups) {
			want := "night"
			if g.Labels.Get("job") == "a" {
				want = "day"
			}
			if len(g.MutedBy) != 1 || g.MutedBy[0] != want || g.Alerts[0].Status.State != "suppressed" {
				t.Errorf("group = %+v, want it suppressed by its route's time interval", g)
			}
		}
		tc.sleepUntil(70 * time.Minute)
		tc.sortNotifications()
		if len(tc.notifications()) != 2 || tc.notifications()[0].at != 60*time.Minute+sec {
			t.Errorf("notified %v, want two notifications at 1h0m1s", tc.notifications())
		}
	})
}

// The search for the end of a time interval must not grow with the group interval, and must still
// find an end that is far away.
func TestTimeIntervalWithLongGroupInterval(t *testing.T) {
	conf := simpleConfig("1s", "200y", "200y") + `
time_intervals:
- name: night
  time_intervals: [{times: [{start_time: "00:00", end_time: "03:07"}]}]
- name: always
  time_intervals: [` + strings.Repeat("{years: ['1999']},", 400) + `{}]
`
	conf = replaceOnce(conf, "  group_by", "  routes:\n  - matchers: [job = n]\n    mute_time_intervals: [night]\n  - matchers: [job = a]\n    mute_time_intervals: [always]\n  group_by")
	withCluster(t, 1, conf, func(tc *testCluster) {
		for _, s := range []string{"night job=n", "always job=a"} {
			tc.nodes[0].Post([]alert.Alert{newAlert(s, time.Now(), time.Now().Add(9*time.Hour), time.Now())})
		}
		tc.sleepUntil(190 * time.Minute)
		tc.expect("3h7m1s hook firing night")
	})
}

// The history must show that a notification left out a muted alert, because a node that restarts
// forgets which alerts were muted.
func TestRecordNamesAlertsIfOneIsLeftOut(t *testing.T) {
	withCluster(t, 1, simpleConfig("10s", "1m", "5m"), func(tc *testCluster) {
		tc.fire("a", "b")
		tc.silences.put("s", "b", tc.t0.Add(minute), tc.t0.Add(time.Hour))
		tc.sleepUntil(14 * minute)
		got := tc.ledger.stats().history
		if len(got) != 3 || got[1].Subject == nil || len(got[1].Subject.Alerts) != 1 || got[2].Subject != nil {
			t.Errorf("history = %+v, want three notifications, of which the second names one alert and the third none", got)
		}
	})
}
