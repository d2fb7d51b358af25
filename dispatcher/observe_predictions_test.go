package dispatcher_test

import (
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/due"
)

func TestRepeatPeriodComesTrue(t *testing.T) {
	for _, c := range [][2]string{{"10s", "10s"}, {"1m", "90s"}, {"1m", "10s"}, {"1m", "5m"}} {
		withCluster(t, 1, simpleConfig("1s", c[0], c[1]), func(tc *testCluster) {
			period := due.RepeatPeriod(tc.nodes[0].RunningConfig().Routes.Root())
			tc.fire("a")
			tc.sleepUntil(2*period + 2*sec)
			if got := tc.notifications(); len(got) != 3 || got[2].at-got[1].at != period {
				t.Errorf("group_interval %s, repeat_interval %s: got %v, want a message every %v", c[0], c[1], got, period)
			}
		})
	}
}

// emptyReceiverConfig routes to a receiver that has no integrations, and escalates to a rotation.
func emptyReceiverConfig() string {
	conf := rotationConfig("", "desk: {escalate: [{after: 5m, to: second}, {after: 9m, to: leads}]}")
	return replaceOnce(replaceOnce(conf, "receiver: ops", "receiver: desk"), "- {name: ops}\n", "- {name: ops}\n- {name: desk}\n")
}

func TestFirstLevelsComeTrue(t *testing.T) {
	withCluster(t, 1, emptyReceiverConfig(), func(tc *testCluster) {
		running := tc.nodes[0].RunningConfig()
		want := []dispatcher.Level{{Receiver: "bob", Rotation: "second", After: 5*minute + 10*sec}}
		if got := running.FirstLevels(running.Routes.Root()); !slices.Equal(got, want) {
			t.Errorf("FirstLevels() = %v, want %v", got, want)
		}
		tc.fire("a")
		tc.sleepUntil(6 * minute)
		tc.expect("5m10s bob firing a")
	})
}

func TestWhyOfAReceiverThatOnlyEscalates(t *testing.T) {
	withCluster(t, 1, emptyReceiverConfig(), func(tc *testCluster) {
		tc.fire("a")
		tc.expectWhy("Receiver desk has no integrations.", "!No one is notified")
		tc.sleepUntil(minute)
		tc.expectWhy("Receiver desk has no integrations. Escalates to bob in 4 min.")
		tc.sleepUntil(10 * minute)
		tc.expectWhy("Receiver desk has no integrations. Escalated to leads 50 s ago.")
	}, withHistory)
}

func TestWhyNamesTheWaitForARequestSlot(t *testing.T) {
	conf := replaceOnce(simpleConfig("1s", "5m", "4h"), "[job]", "[alertname]")
	withCluster(t, 1, conf, func(tc *testCluster) {
		tc.breakReceiver("hook", 0, 2*sec, succeedsAfter(30*time.Second))
		tc.postStorm(20)
		tc.sleepUntil(5 * sec)
		tc.fire("a")
		tc.sleepUntil(10 * sec)
		tc.expectWhy("hook: Webhook. Waits for a request slot.", "Webhook waits for a request slot", "!group_interval")
		tc.sleepUntil(minute)
		tc.expectWhy("Webhook notified", "!slot")
	}, withHistory, func(o *dispatcher.Options) { o.MaxSends = 8 })
}
