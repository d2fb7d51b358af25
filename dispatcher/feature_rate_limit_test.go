package dispatcher_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

var limitConfig = withTocsinYAML("receivers: {hook: {limit: {messages: 10, per: 10m}}}")

// postStorm posts n alerts, each in its own group, to each node in a different order.
func (tc *testCluster) postStorm(n int) {
	var specs []string
	for i := range n {
		specs = append(specs, fmt.Sprintf("w%04d job=%04d", i, i))
	}
	for _, node := range tc.nodes {
		node.post(24*time.Hour, specs...)
		slices.Reverse(specs)
	}
}

// stormNotifications returns the messages about the alerts that postStorm posted.
func (tc *testCluster) stormNotifications() []notification {
	return slices.DeleteFunc(tc.notifications(), func(t notification) bool { return t.receiver != "hook" || !strings.HasPrefix(t.firing, "w") })
}

// Each of 45 groups is notified once, and never more than ten in ten minutes, whichever failure
// happens after 15 minutes.
func TestLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	for name, event := range map[string]func(*testCluster){
		"no failure":        func(*testCluster) {},
		"the sender dies":   func(tc *testCluster) { tc.nodes[0].stop() },
		"all nodes restart": func(tc *testCluster) { tc.restartAll(limitConfig) },
		"a reload":          func(tc *testCluster) { tc.nodes[0].apply(1, limitConfig) },
		"no quorum":         func(tc *testCluster) { partition(7, tc.nodes...) },
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, limitConfig, func(tc *testCluster) {
				tc.postStorm(45)
				tc.sleepUntil(15 * minute)
				event(tc)
				tc.sleepUntil(50 * minute)
				got, seen := tc.stormNotifications(), make(map[string]bool)
				for i, m := range got {
					if seen[m.firing] || i >= 10 && m.at-got[i-10].at < 10*minute {
						tc.t.Errorf("message %d, %v, is a duplicate or too early", i, m)
					}
					seen[m.firing] = true
				}
				notices := slices.DeleteFunc(tc.notifications(), func(t notification) bool { return seen[t.firing] })
				if len(got) != 45 || len(notices) != 2 || notices[0].firing != "AlertStorm" || notices[1].resolved != "AlertStorm" {
					tc.t.Fatalf("%d groups were notified, want 45; notices: %v", len(got), notices)
				}
				if summary := notices[0].alerts[0].Alert.Annotations.Get("summary"); !strings.HasSuffix(summary, "wait: 35") {
					tc.t.Errorf("summary = %q, want it to count 35 waiting groups", summary)
				}
			})
		})
	}
}

func TestRateLimitedCountsWaitingNotifications(t *testing.T) {
	withCluster(t, 1, limitConfig, func(tc *testCluster) {
		tc.postStorm(15)
		tc.sleepUntil(5 * minute)
		if got := tc.nodes[0].RateLimited(); got != 5 {
			t.Errorf("%d notifications wait in the first period, want 5", got)
		}
		tc.sleepUntil(15 * minute)
		if got := tc.nodes[0].RateLimited(); got != 0 {
			t.Errorf("%d notifications wait in the second period, want 0", got)
		}
	})
}

func TestCriticalAndResolvedAlertsBypassTheLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	withCluster(t, 1, limitConfig, func(tc *testCluster) {
		tc.postStorm(5000)
		tc.sleepUntil(minute)
		tc.clearNotifications()
		tc.fire("down job=db severity=critical")
		tc.resolve("w0000 job=0000", "w4999 job=4999")
		tc.sleepUntil(3 * minute)
		tc.expect("1m10s hook firing down", "2m10s hook resolved w0000")
		if n := tc.nodes[0].Pending(); n != 0 {
			t.Errorf("Pending() = %d, want 0", n)
		}
	})
}

func TestFailingMessagesDoNotUseUpTheLimit(t *testing.T) {
	withCluster(t, 3, limitConfig, func(tc *testCluster) {
		tc.breakReceiver("hook", 0, time.Hour, func(_ context.Context, _ int, m *notify.Message) (res notify.Result) {
			if strings.HasPrefix(m.GroupLabels.Get("job"), "000") {
				res.Err = errRefused
			}
			return res
		})
		tc.postStorm(15)
		tc.sleepUntil(12 * minute)
		if got := tc.stormNotifications(); len(got) != 5 {
			t.Errorf("got %v, want the five that the receiver accepts", got)
		}
	})
}

func TestRateLimitedMessageIsNotEscalated(t *testing.T) {
	withCluster(t, 3, withTocsinYAML("receivers: {hook: {limit: {messages: 1, per: 1h}, escalate: [{after: 15m, to: leads}]}}"), func(tc *testCluster) {
		tc.postStorm(3)
		tc.sleepUntil(50 * minute)
		if got := fmt.Sprint(tc.sentTo("leads")); got != "[15m10s leads firing w0000 15m20.1s leads firing AlertStorm]" {
			t.Errorf("leads got %s, want only w0000 and the storm alert", got)
		}
	})
}

// I22: the timer starts when the message is sent, whether it waited for less than a group interval
// or for several.
func TestEscalationCountsFromTheEndOfTheWait(t *testing.T) {
	t.Parallel()
	for _, per := range []string{"90s", "5m"} {
		withCluster(t, 1, withTocsinYAML("receivers: {hook: {limit: {messages: 1, per: "+per+"}, escalate: [{after: 15m, to: leads}]}}"), func(tc *testCluster) {
			tc.postStorm(2)
			tc.sleepUntil(25 * minute)
			sent, escalated := tc.stormNotifications()[1], tc.lastNotification()
			if (escalated.at - sent.at - 15*minute).Abs() > sec {
				t.Errorf("per %s: %v, then %v; want 15m between", per, sent, escalated)
			}
		})
	}
}

var oneADayConfig = withTocsinYAML("receivers: {hook: {limit: {messages: 1, per: 24h}}}")

func TestCriticalRepeatDoesNotWaitBehindAWarning(t *testing.T) {
	t.Parallel()
	withCluster(t, 1, replaceOnce(oneADayConfig, "repeat_interval: 4h", "repeat_interval: 9m"), func(tc *testCluster) {
		tc.fire("w job=web", "down job=db severity=critical")
		tc.sleepUntil(minute)
		tc.fire("slow job=db")
		tc.sleepUntil(11 * minute)
		if got := tc.sentTo("hook"); !slices.Contains(got, "10m10s hook firing down,slow") {
			t.Errorf("no repeat among %v", got)
		}
	})
}

// slowRank delays one call of Rank, and so the decision of a delivery.
type slowRank struct {
	sender.Peers
	delay atomic.Int64
}

func (p *slowRank) Rank(key model.DeliveryKey) (rank, nodes int) {
	time.Sleep(time.Duration(p.delay.Swap(0)))
	return p.Peers.Rank(key)
}

func TestCriticalAlertComesWhileItsGroupIsQueued(t *testing.T) {
	t.Parallel()
	peers := &slowRank{}
	withCluster(t, 1, oneADayConfig, func(tc *testCluster) {
		tc.postStorm(2)
		tc.sleepUntil(minute)
		tc.clearNotifications()
		peers.delay.Store(int64(2*minute + sec)) // from the tick at 2m10s until after the next
		tc.sleepUntil(3 * minute)
		tc.fire("down job=0001 severity=critical")
		tc.sleepUntil(5 * minute)
		tc.expect("4m11s hook firing down,w0001")
	}, func(o *dispatcher.Options) { peers.Peers, o.Peers = o.Peers, peers })
}

// Each message has one new alert and lacks the previous one.
func TestLimitCountsWithoutSendResolved(t *testing.T) {
	t.Parallel()
	yaml := withTocsinYAML("receivers: {hook: {limit: {messages: 3, per: 1h}}}")
	withCluster(t, 3, replaceOnce(yaml, "- url: http://localhost/", "- {url: 'http://localhost/', send_resolved: false}"), func(tc *testCluster) {
		for i := range 6 {
			tc.fire(fmt.Sprint("w", i))
			tc.sleepUntil(time.Duration(i+1) * 2 * minute)
			tc.resolve(fmt.Sprint("w", i))
		}
		if got := tc.stormNotifications(); len(got) != 3 {
			t.Errorf("got %v, want three", got)
		}
	})
}

func TestLimitAfterTwoSendersWithoutAQuorum(t *testing.T) {
	t.Parallel()
	withCluster(t, 2, limitConfig, func(tc *testCluster) {
		tc.twoSendersWithoutAQuorum()
		tc.fire("c")
		tc.sleepUntil(15 * minute)
		tc.expect("6m10.1s hook firing a,b,c")
	})
}
