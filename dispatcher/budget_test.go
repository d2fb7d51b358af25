package dispatcher_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
)

var limits = extended("receivers: {hook: {limit: {messages: 10, per: 10m}}}")

// storm posts n alerts, each of a group of its own, to each node in another order.
func (r *rig) storm(n int) {
	var specs []string
	for i := range n {
		specs = append(specs, fmt.Sprintf("w%04d job=%04d", i, i))
	}
	for _, node := range r.nodes {
		node.post(24*time.Hour, specs...)
		slices.Reverse(specs)
	}
}

// warnings are the messages about the alerts of storm.
func (r *rig) warnings() []telling {
	return slices.DeleteFunc(r.tellings(), func(t telling) bool { return t.receiver != "hook" || !strings.HasPrefix(t.firing, "w") })
}

// All of 45 groups are notified once, never more than ten in ten minutes, whatever happens
// after a quarter of an hour.
func TestLimit(t *testing.T) {
	for name, happens := range map[string]func(*rig){
		"nothing":         func(*rig) {},
		"the sender dies": func(r *rig) { r.nodes[0].stop() },
		"all restart":     func(r *rig) { r.restartAll(limits) },
		"a reload":        func(r *rig) { r.nodes[0].use(1, limits) },
		"no quorum":       func(r *rig) { island(7, r.nodes...) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, limits, func(r *rig) {
				r.storm(45)
				r.until(15 * minute)
				happens(r)
				r.until(50 * minute)
				got, seen := r.warnings(), make(map[string]bool)
				for i, m := range got {
					if seen[m.firing] || i >= 10 && m.at-got[i-10].at < 10*minute {
						r.t.Errorf("message %d, %v, is a duplicate or too early", i, m)
					}
					seen[m.firing] = true
				}
				notices := slices.DeleteFunc(r.tellings(), func(t telling) bool { return seen[t.firing] })
				if len(got) != 45 || len(notices) != 2 || notices[0].firing != "AlertStorm" || notices[1].resolved != "AlertStorm" {
					r.t.Fatalf("%d groups were notified, want 45; notices: %v", len(got), notices)
				}
				if says := notices[0].alerts[0].Alert.Annotations.Get("summary"); !strings.HasSuffix(says, "wait: 35") {
					r.t.Errorf("the notice says %q", says)
				}
			})
		})
	}
}

func TestCriticalAlertsAndEndsNeverWait(t *testing.T) {
	inBubble(t, 1, limits, func(r *rig) {
		r.storm(5000)
		r.until(minute)
		r.forget()
		r.fire("down job=db severity=critical")
		r.resolve("w0000 job=0000", "w4999 job=4999")
		r.until(3 * minute)
		r.wants("1m10s hook firing down", "2m10s hook resolved w0000")
		if n := r.nodes[0].Pending(); n != 0 {
			t.Errorf("%d deliveries count as stuck", n)
		}
	})
}

func TestFailingMessagesDoNotUseUpTheLimit(t *testing.T) {
	inBubble(t, 3, limits, func(r *rig) {
		r.breaks("hook", 0, time.Hour, func(_ context.Context, _ int, m *notify.Message) (res notify.Result) {
			if strings.HasPrefix(m.GroupLabels.Get("job"), "000") {
				res.Err = errRefused
			}
			return res
		})
		r.storm(15)
		r.until(12 * minute)
		if got := r.warnings(); len(got) != 5 {
			t.Errorf("got %v, want the five that the receiver takes", got)
		}
	})
}

func TestWhatWaitsIsNotEscalated(t *testing.T) {
	inBubble(t, 3, extended("receivers: {hook: {limit: {messages: 1, per: 1h}, escalate: [{after: 15m, to: leads}]}}"), func(r *rig) {
		r.storm(3)
		r.until(50 * minute)
		if got := fmt.Sprint(r.to("leads")); got != "[15m10s leads firing w0000 15m20.1s leads firing AlertStorm]" {
			t.Errorf("leads got %s", got)
		}
	})
}
