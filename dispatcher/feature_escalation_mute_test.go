package dispatcher_test

import (
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

// inhibitedConfig is oneStepConfig with a rule by which the alert "cause" inhibits "a". Nobody is notified of
// "cause".
var inhibitedConfig = "inhibit_rules: [{source_matchers: [alertname=cause], target_matchers: [alertname=a]}]" +
	replaceOnce(oneStepConfig, "receivers:\n", "  routes: [{matchers: [alertname=cause], receiver: none}]\nreceivers:\n- name: none\n")

// putWindow sets the current window of a daily silence of the alert "a". As in a real cluster, each window
// replaces the previous one.
func (s *silences) putWindow(from, to time.Time) {
	s.put("daily", "a", from, to, model.Pair{Name: model.SilenceRepeat, Value: "day " + from.UTC().Format("15:04")})
}

// I22: after a recurring window, the receiver is reminded and the timer starts over, although the silence
// has its next window by then.
func TestTimerStartsOverAfterRecurringWindow(t *testing.T) {
	for name, c := range map[string]struct {
		from time.Duration
		want []string
	}{
		"before the escalation": {5 * minute, []string{"30m10s hook firing a", "45m10s leads firing a"}},
		"after the escalation":  {20 * minute, []string{"45m10s hook firing a", "1h0m10s leads firing a"}},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, oneStepConfig, func(tc *testCluster) {
				from, to := tc.t0.Add(c.from), tc.t0.Add(c.from+25*minute)
				tc.silences.putWindow(from, to)
				for _, n := range tc.nodes {
					n.post(2*time.Hour, "a")
				}
				tc.sleepUntil(c.from + 25*minute)
				tc.clearNotifications()
				tc.silences.putWindow(from.AddDate(0, 0, 1), to.AddDate(0, 0, 1))
				tc.sleepUntil(c.from + 45*minute)
				tc.expect(c.want...)
			})
		})
	}
}

// I22: a node that is cut off misses the early end of a window. It does not remind a second time.
func TestNoSecondReminderAfterEarlyEndOfWindow(t *testing.T) {
	withCluster(t, 2, oneStepConfig, func(tc *testCluster) {
		outdated := &silences{}
		tc.takeLastNode()
		cutOff := tc.addNode(1, 2, outdated.use)
		cutOff.apply(1, oneStepConfig)
		from, to := tc.t0.Add(minute), tc.t0.Add(time.Hour)
		tc.silences.putWindow(from, to)
		outdated.putWindow(from, to)
		tc.fire("a")
		tc.sleepUntil(5 * minute)
		partition(3, cutOff)
		tc.sleepUntil(10 * minute)
		tc.silences.putWindow(from.AddDate(0, 0, 1), to.AddDate(0, 0, 1))
		tc.sleepUntil(20 * minute)
		cutOff.regainQuorum()
		outdated.putWindow(from.AddDate(0, 0, 1), to.AddDate(0, 0, 1))
		tc.sleepUntil(45 * minute)
		tc.expect("10s hook firing a", "10m10s hook firing a", "15m10s leads firing a")
	})
}

// I22: an inhibition ends while a node is away. The node returns with the saved source, and keeps it for
// four minutes. That neither causes a reminder nor moves the escalation.
func TestOutdatedInhibitorDoesNotRestartTimer(t *testing.T) {
	for name, returnsAt := range map[string]time.Duration{
		"before the escalation": 6 * minute,
		"after the escalation":  20 * minute,
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 2, inhibitedConfig, func(tc *testCluster) {
				for _, n := range tc.nodes {
					n.post(4*minute, "cause")
				}
				tc.fire("a")
				tc.sleepUntil(minute)
				away := tc.takeLastNode()
				tc.resolve("cause")
				tc.sleepUntil(returnsAt)
				tc.restore(away, 2).apply(1, inhibitedConfig)
				tc.sleepUntil(50 * minute)
				tc.expect("2m10s hook firing a", "17m10s leads firing a")
			})
		})
	}
}

// I22: all nodes restart during an inhibition, and its source is never posted again. The inhibition was
// real, so the receiver is reminded, and the timer starts over.
func TestTimerStartsOverAfterRestoredInhibitor(t *testing.T) {
	withCluster(t, 2, inhibitedConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		for _, n := range tc.nodes {
			n.post(4*minute, "cause")
		}
		tc.sleepUntil(3 * minute)
		stopped := []*node{tc.takeLastNode(), tc.takeLastNode()}
		tc.sleepUntil(20 * minute)
		for _, old := range stopped {
			tc.restore(old, 2).apply(1, inhibitedConfig)
		}
		tc.sleepUntil(50 * minute)
		tc.expect("10s hook firing a", "24m10s hook firing a", "39m10s leads firing a")
	})
}

// I22: a restored source times out before any tick has seen it, here because of a start delay. It was last
// posted after the first notification, so the inhibition was real.
func TestTimerStartsOverAfterUnseenInhibitor(t *testing.T) {
	withCluster(t, 1, inhibitedConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.nodes[0].post(4*minute, "cause")
		tc.sleepUntil(3 * minute)
		stopped := tc.takeLastNode()
		tc.sleepUntil(20 * minute)
		startDelay := func(o *dispatcher.Options) { o.StartTime, o.StartDelay = time.Now(), 5*minute }
		tc.restore(stopped, 1, startDelay).apply(1, inhibitedConfig)
		tc.sleepUntil(50 * minute)
		tc.expectMessages("hook firing a", "hook firing a", "leads firing a")
	})
}
