package dispatcher_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

func TestFallback(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	for name, c := range map[string]struct {
		respond func(context.Context, int, *notify.Message) notify.Result
		until   time.Duration
		event   func(*testCluster)
		want    string
	}{
		"refused":                   {failsWith("503"), 20 * minute, func(*testCluster) {}, "5m10s sms firing a"},
		"no response":               {succeedsAfter(time.Hour), 20 * minute, func(*testCluster) {}, "5m10s sms firing a"},
		"receiver recovers in time": {failsWith("503"), 3 * minute, func(*testCluster) {}, ""},
		"no quorum":                 {failsWith("503"), 20 * minute, func(tc *testCluster) { tc.nodes[0].stop(); tc.nodes[1].stop(); partition(3, tc.nodes[2]) }, "5m10s sms firing a"},
		"all nodes restart":         {failsWith("503"), 20 * minute, func(tc *testCluster) { tc.restartAll(fallbackConfig) }, "5m10.5s sms firing a"},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, fallbackConfig, func(tc *testCluster) {
				tc.breakReceiver("hook", 0, c.until, c.respond)
				tc.fire("a")
				tc.sleepUntil(3 * minute)
				c.event(tc)
				tc.sleepUntil(30 * minute)
				tc.fire("b") // hook works again, so the fallback must not get b
				tc.sleepUntil(45 * minute)
				if got := fmt.Sprint(tc.sentTo("sms")); got != "["+c.want+"]" || len(tc.sentTo("hook")) != 2 {
					tc.t.Errorf("sms got %s, want [%s]; hook got %v, want two", got, c.want, tc.sentTo("hook"))
				}
			})
		})
	}
}

// The fallback timer starts with the first attempt, wherever the retries fall.
func TestFallbackAfterPermanentFailure(t *testing.T) {
	for _, after := range []time.Duration{minute, 5 * minute, 6 * minute} {
		yaml := strings.Replace(fallbackConfig, "after: 5m", fmt.Sprintf("after: %v", after), 1)
		withCluster(t, 3, yaml, func(tc *testCluster) {
			tc.failUntil("hook", time.Hour, notFound)
			tc.fire("a")
			tc.sleepUntil(15 * minute)
			tc.expect(fmt.Sprintf("%v sms firing a", after+10*sec))
		})
	}
}

func TestFallbackAfterTwoSendersWithoutAQuorum(t *testing.T) {
	t.Parallel()
	withCluster(t, 2, fallbackConfig, func(tc *testCluster) {
		tc.twoSendersWithoutAQuorum()
		tc.breakReceiver("hook", 0, time.Hour, failsWith("503"))
		tc.fire("c")
		tc.sleepUntil(15 * minute)
		tc.expect("11m10s sms firing a,b,c")
	})
}

// A hung receiver uses up its permits, so most groups cannot even start a send. They fall back all
// the same.
func TestFallbackOfGroupsThatWaitForAPermit(t *testing.T) {
	t.Parallel()
	withCluster(t, 1, fallbackConfig, func(tc *testCluster) {
		tc.breakReceiver("hook", 0, 6*minute, succeedsAfter(time.Hour))
		tc.postStorm(10)
		tc.sleepUntil(5*minute + 11*sec)
		if got := tc.sentTo("sms"); len(got) != 10 {
			t.Errorf("sms got %v, want all ten", got)
		}
		tc.sleepUntil(10 * minute)
	}, func(o *dispatcher.Options) { o.MaxSends = 2 })
}

func TestNoFallbackForOneMissedRecipient(t *testing.T) {
	t.Parallel()
	withCluster(t, 1, fallbackConfig, func(tc *testCluster) {
		tc.breakReceiver("hook", 0, time.Hour, func(_ context.Context, _ int, m *notify.Message) notify.Result {
			if m.PendingOnly {
				return notify.Result{Err: errRefused, Retryable: true, Unsent: true, Data: m.Data}
			}
			return notify.Result{Data: model.Data{{Key: "tocsin.later", Kind: model.DatumStr, Str: "busy@example.org"}}}
		})
		tc.fire("a")
		tc.sleepUntil(11 * minute)
		tc.nodes[0].apply(1, fallbackConfig)
		tc.sleepUntil(20 * minute)
		tc.expect("10s hook firing a")
	})
}

// A fallback fires when any integration that counts keeps failing, even if another one works.
func TestFallbackForOneIntegration(t *testing.T) {
	for integrations, want := range map[string]string{
		"":                            "[5m10s sms firing a]",
		", integrations: [pagerduty]": "[5m10s sms firing a]",
		", integrations: [webhook]":   "[]",
	} {
		yaml := withTocsinYAML("receivers: {hook: {fallback: {after: 5m, to: sms" + integrations + "}}}")
		yaml = replaceOnce(yaml, "- name: hook\n", "- name: hook\n  pagerduty_configs: [{routing_key: failing}]\n")
		withCluster(t, 3, yaml, func(tc *testCluster) {
			tc.fire("a")
			tc.sleepUntil(20 * minute)
			if got := fmt.Sprint(tc.sentTo("sms")); got != want {
				tc.t.Fatalf("with %q, sms got %s, want %s", integrations, got, want)
			}
			const text = "Nothing got through to hook via pagerduty for 5m."
			if last := tc.lastNotification(); last.receiver == "sms" && last.alerts[0].Alert.Annotations.Get("escalation") != text {
				tc.t.Errorf("with %q: sms got the annotations %v, want %q", integrations, last.alerts[0].Alert.Annotations, text)
			}
		})
	}
}

// A failure from before a silence does not start the fallback timer while the node waits for its turn.
func TestFallbackCountsFromFirstAttemptAfterSilence(t *testing.T) {
	t.Parallel()
	withCluster(t, 3, fallbackConfig, func(tc *testCluster) {
		tc.nodes[0].stop()
		tc.nodes[1].stop()
		var resumed atomic.Int64
		tc.breakReceiver("hook", 0, time.Hour, func(ctx context.Context, n int, m *notify.Message) notify.Result {
			if at := time.Since(tc.t0); at < 10*minute {
				tc.silences.put("s", "a", tc.t0, tc.t0.Add(10*minute))
			} else {
				resumed.CompareAndSwap(0, int64(at))
			}
			return failsWith("503")(ctx, n, m)
		})
		tc.fire("a")
		tc.sleepUntil(20 * minute)
		const turnWait = sec // for the two stopped nodes
		tc.expect(fmt.Sprint(time.Duration(resumed.Load())+5*minute+turnWait, " sms firing a"))
	})
}

// I2: the end of an acknowledgement notifies the fallback once. No attempt records the new start of the
// escalation timer while the receiver asks for a pause, so each node counts from its own tick.
func TestFallbackOnceAfterAnAcknowledgement(t *testing.T) {
	k := &acks{}
	conf := rotationConfig("fallback: {after: 1m, to: leads}, escalate: [{after: 30m, to: cem}]", "")
	withCluster(t, 2, conf, func(tc *testCluster) {
		tc.breakReceiver("ann", 0, time.Hour, func(context.Context, int, *notify.Message) notify.Result {
			return notify.Result{Err: errRefused, Retryable: true, RetryAfter: 2 * minute}
		})
		for _, n := range tc.nodes { // the nodes tick a minute apart
			n.Post([]alert.Alert{newAlert("a", tc.t0, tc.t0.Add(time.Hour), time.Now())})
			time.Sleep(minute)
		}
		tc.sleepUntil(4 * minute)
		k.set(k.recordFor(tc, 5*minute, "a"))
		tc.sleepUntil(19 * minute)
		tc.expect("1m10s leads firing a", "9m10s leads firing a")
	}, k.use)
}

// This pins the order of the filters: only after its gate does the fallback have no firing alert left.
func TestFallbackGetsMutedEndWhileOtherAlertsFire(t *testing.T) {
	withCluster(t, 1, fallbackConfig, func(tc *testCluster) {
		tc.failUntil("hook", 6*minute, unavailable)
		tc.fire("a")
		tc.sleepUntil(9 * minute)
		tc.fire("b")
		tc.sleepUntil(11 * minute)
		tc.expectMessages("sms firing a", "hook firing a", "hook firing a,b")
		tc.silences.put("1", "a", time.Now(), time.Now().Add(time.Hour))
		tc.resolve("a")
		tc.sleepUntil(15 * minute)
		tc.expectMessages("sms resolved a")
	})
}

// Two nodes without a quorum have both sent, n1 last. Then the receiver breaks. n0's failed attempt announces the
// time of its older message, which must not restart n1's fallback timer.
func TestPeersFailureKeepsFallbackTimer(t *testing.T) {
	for name, respond := range map[string]func(context.Context, int, *notify.Message) notify.Result{
		"refused": failsWith("503"), "no response": succeedsAfter(60 * minute),
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 2, fallbackConfig, func(tc *testCluster) {
				partition(5, tc.nodes[1], tc.nodes[0])
				tc.fire("a")
				tc.sleepUntil(minute)
				partition(5, tc.nodes...)
				tc.fire("b")
				tc.sleepUntil(5 * minute)
				tc.clearNotifications()
				partition(5, tc.nodes[1], tc.nodes[0])
				tc.breakReceiver("hook", 0, 20*minute, respond)
				tc.fire("c")
				tc.sleepUntil(20 * minute)
				got := tc.notifications()
				tc.sleepUntil(25 * minute)
				if len(got) == 0 || got[0].at > 11*minute+10*sec {
					tc.t.Errorf("notified %v, want sms by 11m10s", got)
				}
			})
		})
	}
}

// A returning peer's overlay has an older message. That is no delivery, so it must not restart the fallback timer.
func TestOlderMessageKeepsFallbackTimer(t *testing.T) {
	withCluster(t, 2, fallbackConfig, func(tc *testCluster) {
		peer, n := tc.nodes[0], tc.nodes[1]
		tc.gossip.partitioned = func(_, _ model.NodeID) bool { return true }
		partition(3, peer)
		partition(3, n)
		peer.fire("a")
		tc.sleepUntil(minute)
		n.fire("a")
		tc.sleepUntil(5 * minute)
		tc.clearNotifications()
		tc.breakReceiver("hook", 0, 20*minute, failsWith("503"))
		n.fire("b")
		tc.sleepUntil(8 * minute)
		n.overlays.fetchFrom(peer.overlays)
		tc.sleepUntil(12 * minute)
		tc.expectMessages("sms firing a,b")
	})
}
