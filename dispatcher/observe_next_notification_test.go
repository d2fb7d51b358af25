package dispatcher_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// outlook returns the outlook of the node's only group and integration.
func (n *node) outlook() dispatcher.Outlook {
	n.cluster.t.Helper()
	groups := n.Groups(dispatcher.GroupFilter{})
	if len(groups) != 1 {
		n.cluster.t.Fatalf("got %d groups, want 1", len(groups))
	}
	all := n.Outlook(&groups[0])
	if len(all) != 1 {
		n.cluster.t.Fatalf("got %d integrations, want 1", len(all))
	}
	return all[0]
}

// The next message is sent at the time and for the reason that the outlook predicts.
func TestOutlookComesTrue(t *testing.T) {
	for _, c := range []struct {
		name, conf string
		prepare    func(*testCluster)
		want       time.Duration
		reason     model.Reason
	}{
		{"a new alert", simpleConfig("10s", "1m", "4h"), func(*testCluster) {}, 10 * sec, model.ReasonFirst},
		{"a repeat", simpleConfig("10s", "1m", "30m"), func(tc *testCluster) { tc.sleepUntil(5 * time.Minute) }, 31*time.Minute + 10*sec, model.ReasonRepeat},
		{"one more alert", simpleConfig("10s", "1m", "4h"), func(tc *testCluster) { tc.sleepUntil(20 * sec); tc.fire("a i=2") }, 70 * sec, model.ReasonNewAlerts},
	} {
		t.Run(c.name, func(t *testing.T) {
			withCluster(t, 1, c.conf, func(tc *testCluster) {
				n := tc.nodes[0]
				n.post(24*time.Hour, "a i=1")
				c.prepare(tc)
				before := len(tc.notifications())
				o := n.outlook()
				if at := o.Next.Sub(tc.t0); o.Reason != c.reason || (at-c.want).Abs() > time.Minute {
					t.Errorf("next at %v because of %v, want %v because of %v", at, o.Reason, c.want, c.reason)
				}
				tc.sleepUntil(o.Next.Sub(tc.t0) - 61*sec)
				if early := len(tc.notifications()); early != before {
					t.Errorf("%d messages came early", early-before)
				}
				tc.sleepUntil(o.Next.Sub(tc.t0) + 61*sec)
				if got := tc.lastNotification(); len(tc.notifications()) != before+1 || got.reason != c.reason {
					t.Errorf("got %d messages, the last being %v with reason %v; want one with the predicted reason", len(tc.notifications())-before, got, got.reason)
				}
			})
		})
	}
}

func TestOutlookOfAFailure(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
		tc.respond = func(context.Context, int, *notify.Message) notify.Result {
			return notify.Result{Err: errRefused, Retryable: true}
		}
		tc.fire("a")
		tc.sleepUntil(30 * sec)
		if o := tc.nodes[0].outlook(); o.Failures == 0 || o.Notified || !o.Last.IsZero() || o.Next.Before(time.Now()) || o.Next.After(time.Now().Add(time.Minute)) {
			t.Errorf("outlook = %+v, want failures, no delivered message, and a retry within a minute", o)
		}
	})
}

// A new alert reaches the fallback at the group's next tick, even if the receiver has long been
// failing.
func TestOutlookOfAnOverdueFallback(t *testing.T) {
	withCluster(t, 1, fallbackConfig, func(tc *testCluster) {
		tc.breakReceiver("hook", minute, time.Hour, failsWith("503"))
		tc.fire("a i=1")
		tc.sleepUntil(minute)
		tc.resolve("a i=1")
		tc.sleepUntil(10 * minute)
		tc.fire("a i=2")
		n := tc.nodes[0]
		next := n.Escalations(&n.Groups(dispatcher.GroupFilter{})[0])[0].Outlooks[0].Next.Sub(tc.t0)
		tc.sleepUntil(next - sec)
		early := len(tc.sentTo("sms"))
		tc.sleepUntil(next + sec)
		if got := tc.sentTo("sms"); early != 0 || len(got) != 1 {
			t.Errorf("the fallback got %v, want one message at the predicted %v", got, next)
		}
	})
}

// nextOf returns when a stage of the node's only group is notified next, counted from t0, or 0.
func (n *node) nextOf(receiver string) time.Duration {
	g := &n.Groups(dispatcher.GroupFilter{})[0]
	all := n.Outlook(g)
	for _, e := range n.Escalations(g) {
		all = append(all, e.Outlooks...)
	}
	for _, o := range all {
		if o.Key.Receiver == receiver && !o.Next.IsZero() {
			return o.Next.Sub(n.cluster.t0)
		}
	}
	return 0
}

// A silence stops the fallback timer only at the next attempt or tick. The outlook must not show that
// timer meanwhile.
func TestOutlookOfAFallbackAfterASilence(t *testing.T) {
	conf := replaceOnce(rotationConfig("fallback: {after: 1m, to: leads}", ""), "4h", "5m")
	withCluster(t, 1, conf, func(tc *testCluster) {
		tc.breakReceiver("ann", 0, time.Hour, failsWith("503"))
		tc.fire("a")
		tc.sleepUntil(3 * minute)
		tc.silences.put("s", "a", time.Now(), tc.t0.Add(15*minute))
		if next := tc.nodes[0].nextOf("leads"); next != 0 {
			t.Errorf("the fallback is predicted for %v, before any new attempt has failed", next)
		}
	})
}

// Ann's shift in the second rotation begins at 10m, but cem stands in while she is on call for the
// route. So her own steps count again from the route's handover, and not from 10m.
func TestOwnStepsAfterAStandIn(t *testing.T) {
	conf := rotationConfig("escalate: [{after: 5m, to: second}]", "ann: {escalate: [{after: 3m, to: ann-phone}]}")
	conf = replaceOnce(conf, "[bob, cem], start: 2000-01-01 00:20", "[ann, cem], start: 2000-01-01 01:10")
	withCluster(t, 1, conf, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(25 * minute)
		if got, want := fmt.Sprint(tc.sentTo("ann-phone")), "[3m10s ann-phone firing a 23m0s ann-phone firing a]"; got != want {
			t.Errorf("ann-phone got %s, want %s", got, want)
		}
	})
}

// The escalation timer outlasts a handover. No timer runs for the next member yet.
func TestOutlookBeforeAHandover(t *testing.T) {
	withCluster(t, 1, rotationConfig("escalate: [{after: 25m, to: leads}]", "bob: {escalate: [{after: 5m, to: bob-phone}]}"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		for receiver, want := range map[string]time.Duration{"ann": 0, "bob": 0, "bob-phone": 0, "leads": 25*minute + 10*sec} {
			if got := tc.nodes[0].nextOf(receiver); got != want {
				t.Errorf("the notification of %s is predicted for %v, want %v", receiver, got, want)
			}
		}
	})
}
