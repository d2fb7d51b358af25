package dispatcher_test

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// An alert that was muted at its group's first tick is notified as soon as nothing mutes it, not a
// group interval later.
func TestUnblockedAlertIsNotifiedSoon(t *testing.T) {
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
	plain := simple("1s", "1h", "4h")
	silence := func(r *rig, id string, d time.Duration) { r.silences.put(id, "a", r.zero, r.zero.Add(d)) }
	source := func(r *rig, duration time.Duration) {
		for _, n := range r.nodes {
			n.post(duration, "source sev=critical job=other")
		}
	}
	for _, c := range []struct {
		name, conf string
		begin      func(r *rig)
		later      func(r *rig) // after seven minutes
		at         string
	}{
		{"silence expires", plain, func(r *rig) { silence(r, "s", 7*time.Minute) }, nil, "7m1s"},
		{"silence is expired", plain, func(r *rig) { silence(r, "s", 2*time.Hour) }, func(r *rig) { silence(r, "s", 7*time.Minute-1) }, "7m1s"},
		{"silence is shortened", plain, func(r *rig) { silence(r, "s", 2*time.Hour) }, func(r *rig) { silence(r, "s", 8*time.Minute) }, "8m1s"},
		{"silence is extended", plain, func(r *rig) { silence(r, "s", 8*time.Minute) }, func(r *rig) { silence(r, "s", 9*time.Minute) }, "9m1s"},
		{"silence matches less", plain, func(r *rig) { silence(r, "s", 2*time.Hour) }, func(r *rig) {
			r.silences.put("t", "b", r.zero, r.zero.Add(2*time.Hour))
			silence(r, "s", 7*time.Minute-1)
		}, "7m1s"},
		{"last of two silences", plain, func(r *rig) { silence(r, "s", 7*time.Minute); silence(r, "t", 3*time.Minute) }, nil, "7m1s"},
		{"mute time interval", replaceOnce(plain, "  group_wait", "  routes: [{mute_time_intervals: [early]}]\n  group_wait") + hours, nil, nil, "7m1s"},
		{"active time interval", replaceOnce(plain, "  group_wait", "  routes: [{active_time_intervals: [late]}]\n  group_wait") + hours, nil, nil, "7m1s"},
		{"source resolves", plain + inhibits, func(r *rig) { source(r, 2*time.Hour) }, func(r *rig) { source(r, 0) }, "7m1s"},
		{"source expires", plain + inhibits, func(r *rig) { source(r, 7*time.Minute) }, nil, "7m1s"},
		{"source is refreshed", plain + inhibits, func(r *rig) { source(r, 7*time.Minute+1) }, func(r *rig) { source(r, time.Minute) }, "8m1s"},
		{"source, then silence", plain + inhibits, func(r *rig) { source(r, 2*time.Minute); silence(r, "s", 7*time.Minute) }, nil, "7m1s"},
		{"configuration", plain + inhibits, func(r *rig) { source(r, 2*time.Hour) }, func(r *rig) {
			r.ledger.setConfig(2)
			for _, n := range r.nodes {
				n.apply(2, plain)
			}
		}, "7m0s"},
	} {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprint(c.name, " ", nodes), func(t *testing.T) {
				withRig(t, nodes, c.conf, func(r *rig) {
					if c.begin != nil {
						c.begin(r)
					}
					r.fire("a sev=warning job=j")
					r.until(7 * time.Minute)
					if c.later != nil {
						c.later(r)
					}
					r.until(59 * time.Minute)
					var got []string
					for _, m := range r.notifications() {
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
	withRig(t, 1, simple("30s", "1m", "4h"), func(r *rig) {
		r.silences.put("s", "a", r.zero, r.zero.Add(10*time.Minute))
		r.fire("a")
		r.until(10*time.Minute + 20*sec)
		r.silences.put("t", "a", r.zero.Add(10*time.Minute+20*sec), r.zero.Add(time.Hour))
		r.until(50 * time.Minute)
		r.expect()
	})
}

// An inhibited alert that resolves within the group wait after its source is not notified.
func TestInhibitedAlertsMayEndLater(t *testing.T) {
	withRig(t, 1, simple("30s", "1m", "4h")+`
inhibit_rules:
- source_matchers: [sev="critical"]
  target_matchers: [sev="warning"]
`, func(r *rig) {
		r.nodes[0].post(2*time.Hour, "host sev=critical job=other")
		r.fire("service sev=warning job=j")
		r.until(10*time.Minute + 5*sec)
		r.nodes[0].post(0, "host sev=critical job=other")
		r.until(10*time.Minute + 25*sec)
		r.resolve("service sev=warning job=j")
		r.until(30 * time.Minute)
		for _, m := range r.notifications() {
			if m.firing != "host" && m.firing != "" {
				t.Errorf("notified %v, want nothing about the service", m)
			}
		}
	})
}

// If the first node does not send, the next node is just as early.
func TestUnblockedAlertIsNotifiedByAnother(t *testing.T) {
	withRig(t, 2, simple("1s", "1h", "4h"), func(r *rig) {
		r.silences.put("s", "a", r.zero, r.zero.Add(time.Minute))
		r.fire("a")
		r.until(10 * sec)
		r.nodes[0].stop()
		r.nodes = r.nodes[1:]
		r.until(50 * time.Minute)
		r.expect("1m1.5s hook firing a")
	})
}

// While the receiver knows of a firing alert in the group, messages are a group interval apart,
// even if a silence expires.
func TestUnblockedAlertKeepsTheGroupInterval(t *testing.T) {
	withRig(t, 1, simple("1s", "10m", "4h"), func(r *rig) {
		r.silences.put("s", "a", r.zero, r.zero.Add(5*time.Minute))
		r.silences.put("t", "b", r.zero, r.zero.Add(25*time.Minute))
		r.fire("a", "b", "c")
		r.until(29 * time.Minute)
		r.expect("1s hook firing c", "10m1s hook firing a,c", "25m1s hook firing a,b,c")
		// The group interval counts from that message.
		r.fire("d")
		r.until(36 * time.Minute)
		r.expect("35m1s hook firing a,b,c,d")
	})
}

// The end of a silence does not move the ticks if its alert was already notified, so it delays no
// other alert.
func TestNotifiedAlertMovesNoTick(t *testing.T) {
	withRig(t, 1, simple("1s", "5m", "4h"), func(r *rig) {
		r.fire("a")
		r.until(11 * time.Minute)
		r.silences.put("s", "a", r.zero, r.zero.Add(17*time.Minute))
		r.until(18 * time.Minute)
		r.fire("b")
		r.until(30 * time.Minute)
		r.expect("1s hook firing a", "20m1s hook firing a,b")
	})
}

// An alert that was notified, and then left out of a message while it was silenced, does not
// advance the next tick, unless it has resolved and fired again.
func TestNotifiedAlertIsNotRepeatedEarly(t *testing.T) {
	for _, c := range []struct {
		again bool
		want  string
	}{{false, "30m1s hook firing a,b,c"}, {true, "27m1s hook firing a,b,c"}} {
		withRig(t, 1, simple("1s", "10m", "4h"), func(r *rig) {
			r.fire("a", "b")
			r.until(5 * time.Minute)
			r.silences.put("s", "a", r.zero, r.zero.Add(27*time.Minute))
			r.fire("c")
			r.until(11 * time.Minute)
			r.expect("1s hook firing a,b", "10m1s hook firing b,c")
			if c.again {
				r.resolve("a")
				r.until(15 * time.Minute)
				r.fire("a")
			}
			r.until(35 * time.Minute)
			r.expect(c.want)
		})
	}
}

// However often a silence flaps, its alert is notified once per repeat interval.
func TestFlappingSilence(t *testing.T) {
	withRig(t, 2, simple("1s", "5m", "1h"), func(r *rig) {
		r.silences.put("s", "a", r.zero, r.zero.Add(time.Hour))
		r.fire("a", "b job=j")
		for i := range 700 {
			r.until(time.Duration(i+1) * 5 * sec)
			end := r.zero
			if i%2 == 1 {
				end = r.zero.Add(3 * time.Hour)
			}
			r.silences.put("s", "a", r.zero, end)
		}
		r.until(59 * time.Minute)
		r.expect("1s hook firing b", "6s hook firing a")
	})
}

// Flapping alerts under a flapping silence cause at most two messages per group interval: one
// firing and one resolved.
func TestFlappingSilenceOfFlappingAlerts(t *testing.T) {
	withRig(t, 1, simple("1s", "5m", "1h"), func(r *rig) {
		names := []string{"a", "b", "c", "d", "e"}
		r.fire("a", "b", "c", "d", "e")
		for i := range 1200 {
			r.until(time.Duration(i+1) * 3 * sec)
			name := names[i%5]
			end := r.zero
			if i%3 == 1 {
				end = r.zero.Add(3 * time.Hour)
			}
			r.silences.put(name, name, r.zero, end)
			if i%7 < 3 {
				r.resolve(names[i%4])
			} else {
				r.fire(names[i%4])
			}
		}
		if got := r.notifications(); len(got) > 2*12+1 {
			t.Errorf("%d messages in an hour: %v", len(got), got)
		}
	})
}

// The end of a silence costs a constant number of queries per alert. Until then, there are none
// between ticks.
func TestManyAlertsUnderOneSilence(t *testing.T) {
	const groups, each = 300, 10
	withRig(t, 1, simple("1s", "1h", "4h"), func(r *rig) {
		n := r.nodes[0]
		r.silences.put("s", "a", r.zero, r.zero.Add(30*time.Minute))
		r.silences.put("t", "b", r.zero, r.zero.Add(30*time.Minute))
		var specs []string
		for i := range groups * each {
			specs = append(specs, fmt.Sprintf("a job=%d i=%d", i%groups, i))
		}
		n.fire(specs...)
		r.until(2 * sec)
		asked := func() int { return int(gauge(t, n, "alertmanager_silences_queries_total")) }
		before := asked()
		for i := range 20 { // changes of other silences
			r.until(time.Duration(i+1) * time.Minute)
			r.silences.put("t", "b", r.zero, r.zero.Add(time.Duration(40+i)*time.Minute))
		}
		if now := asked(); now != before {
			t.Errorf("%v queries while the silence was active", now-before)
		}
		r.until(30*time.Minute + 3*sec)
		if got := len(r.notifications()); got != groups {
			t.Errorf("%d of %d groups notified", got, groups)
		}
		// One query for the inspection, one for the tick, and one before the send.
		if now := asked(); now-before != 3*groups*each {
			t.Errorf("%v queries for %d alerts", now-before, groups*each)
		}
	})
}

// An alert that fires again is notified after the group wait, even right after the group's "all
// resolved" message.
func TestFiringAgainWaitsForTheGroupWaitOnly(t *testing.T) {
	withRig(t, 1, simple("1s", "1h", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a")
		r.until(5 * sec)
		n.resolve("a")
		r.until(time.Hour + 2*sec)
		r.expect("1s hook firing a", "1h0m1s hook resolved a")
		n.fire("a")
		r.until(time.Hour + time.Minute)
		r.expect("1h0m3s hook firing a")
	})
}

// For the next alert, a group with only muted alerts behaves like a new group.
func TestMutedAlertsDoNotDelayOthers(t *testing.T) {
	withRig(t, 2, simple("30s", "1h", "4h"), func(r *rig) {
		r.silences.put("s", "a", r.zero, r.zero.Add(9*time.Hour))
		r.fire("a")
		r.until(5 * time.Minute)
		r.fire("b")
		r.until(5*time.Minute + 10*sec)
		r.fire("c")
		r.until(6 * time.Minute)
		r.expect("5m30s hook firing b,c")
	})
}

// A reload does not restart the group wait.
func TestReloadKeepsTheGroupWait(t *testing.T) {
	conf := simple("30s", "1h", "4h")
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		n.fire("a")
		for i := range 5 {
			r.until(time.Duration(5*(i+1)) * sec)
			r.ledger.setConfig(uint64(i + 2))
			n.apply(uint64(i+2), conf)
		}
		r.until(time.Minute)
		r.expect("30s hook firing a")
	})
}
