package dispatcher_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

// I2: an alert that resolves while it is silenced does not cause a second resolved
// notification for another alert of its group.
func TestEndedMutedRepeatsNoResolution(t *testing.T) {
	for _, when := range []string{"before the tick", "at the grant"} {
		t.Run(when, func(t *testing.T) {
			withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
				r.fire("a", "b")
				r.until(5 * sec)
				r.resolve("a")
				r.until(15 * sec)
				r.fire("a") // between two ticks, so the receiver is not notified
				r.until(16 * sec)
				silence := func() { r.silences.put("s", "b", r.zero, r.zero.Add(time.Minute)) }
				if when == "at the grant" {
					r.ledger.onGrant = silence
				} else {
					silence()
				}
				r.resolve("a", "b")
				r.until(2 * time.Minute)
				r.fire("b")
				r.until(3 * time.Minute)
				r.expect("1s hook firing a,b", "11s hook firing b resolved a", "2m1s hook firing b")
			})
		})
	}
}

// I17: a silenced alert that only times out on an isolated node has not ended. The ledger
// keeps it, so it is not notified again when the silence expires.
func TestIsolatedNodeKeepsMutedTimeouts(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.post(20*sec, "a")
		r.until(2 * sec)
		r.expect("1s hook firing a")
		r.silences.put("s", "a", r.zero, r.zero.Add(time.Minute))
		partition(3, n)
		r.until(30 * sec)
		n.fire("other job=x") // a source still reaches the node
		r.until(50 * sec)
		n.regainQuorum()
		n.fire("a")
		r.clear()
		r.until(2 * time.Minute)
		r.expect()
	})
}

func TestTimeIntervals(t *testing.T) {
	// The bubble begins at midnight, UTC, of a Saturday.
	conf := simple("1s", "10m", "4h") + `
time_intervals:
- name: night
  time_intervals: [{times: [{start_time: "00:00", end_time: "01:00"}]}]
- name: day
  time_intervals: [{times: [{start_time: "01:00", end_time: "24:00"}]}]
`
	muted := replaceOnce(conf, "  group_by", "  routes:\n  - receiver: hook\n    matchers: [job = m]\n    mute_time_intervals: [night]\n  - receiver: hook\n    matchers: [job = a]\n    active_time_intervals: [day]\n  group_by")
	withRig(t, 1, muted, func(r *rig) {
		n := r.nodes[0]
		for _, s := range []string{"muted job=m", "active job=a"} {
			n.Post([]alert.Alert{newAlert(s, time.Now(), time.Now().Add(9*time.Hour), time.Now())})
		}
		r.until(30 * time.Minute)
		r.expect()
		for _, g := range n.Groups(allGroups) {
			want := "night"
			if g.Labels.Get("job") == "a" {
				want = "day"
			}
			if len(g.MutedBy) != 1 || g.MutedBy[0] != want || g.Alerts[0].Status.State != "suppressed" {
				t.Errorf("group %+v", g)
			}
		}
		r.until(70 * time.Minute)
		r.sort()
		if len(r.notifications()) != 2 || r.notifications()[0].at != 60*time.Minute+sec {
			t.Errorf("notified %v", r.notifications())
		}
	})
}
