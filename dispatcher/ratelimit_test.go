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
	"tocsin/fsm/model"
)

var limits = extended("receivers: {hook: {limit: {messages: 10, per: 10m}}}")

// storm posts n alerts, each in its own group, to each node in a different order.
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

// warnings returns the messages about the alerts from storm.
func (r *rig) warnings() []notification {
	return slices.DeleteFunc(r.notifications(), func(t notification) bool { return t.receiver != "hook" || !strings.HasPrefix(t.firing, "w") })
}

// Each of 45 groups is notified once, and never more than ten in ten minutes, whichever failure
// happens after 15 minutes.
func TestLimit(t *testing.T) {
	for name, happens := range map[string]func(*rig){
		"nothing":         func(*rig) {},
		"the sender dies": func(r *rig) { r.nodes[0].stop() },
		"all restart":     func(r *rig) { r.restartAll(limits) },
		"a reload":        func(r *rig) { r.nodes[0].apply(1, limits) },
		"no quorum":       func(r *rig) { partition(7, r.nodes...) },
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, 3, limits, func(r *rig) {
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
				notices := slices.DeleteFunc(r.notifications(), func(t notification) bool { return seen[t.firing] })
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

func TestCriticalAndResolvedAlertsBypassTheLimit(t *testing.T) {
	withRig(t, 1, limits, func(r *rig) {
		r.storm(5000)
		r.until(minute)
		r.clear()
		r.fire("down job=db severity=critical")
		r.resolve("w0000 job=0000", "w4999 job=4999")
		r.until(3 * minute)
		r.expect("1m10s hook firing down", "2m10s hook resolved w0000")
		if n := r.nodes[0].Pending(); n != 0 {
			t.Errorf("%d deliveries count as stuck", n)
		}
	})
}

func TestFailingMessagesDoNotUseUpTheLimit(t *testing.T) {
	withRig(t, 3, limits, func(r *rig) {
		r.breakReceiver("hook", 0, time.Hour, func(_ context.Context, _ int, m *notify.Message) (res notify.Result) {
			if strings.HasPrefix(m.GroupLabels.Get("job"), "000") {
				res.Err = errRefused
			}
			return res
		})
		r.storm(15)
		r.until(12 * minute)
		if got := r.warnings(); len(got) != 5 {
			t.Errorf("got %v, want the five that the receiver accepts", got)
		}
	})
}

func TestRateLimitedMessageIsNotEscalated(t *testing.T) {
	withRig(t, 3, extended("receivers: {hook: {limit: {messages: 1, per: 1h}, escalate: [{after: 15m, to: leads}]}}"), func(r *rig) {
		r.storm(3)
		r.until(50 * minute)
		if got := fmt.Sprint(r.sentTo("leads")); got != "[15m10s leads firing w0000 15m20.1s leads firing AlertStorm]" {
			t.Errorf("leads got %s", got)
		}
	})
}

// I22: the timer starts when the message is sent, whether it waited for less than a group interval
// or for several.
func TestEscalationCountsFromTheEndOfTheWait(t *testing.T) {
	t.Parallel()
	for _, per := range []string{"90s", "5m"} {
		withRig(t, 1, extended("receivers: {hook: {limit: {messages: 1, per: "+per+"}, escalate: [{after: 15m, to: leads}]}}"), func(r *rig) {
			r.storm(2)
			r.until(25 * minute)
			sent, escalated := r.warnings()[1], r.last()
			if (escalated.at - sent.at - 15*minute).Abs() > sec {
				t.Errorf("per %s: %v, then %v; want 15m between", per, sent, escalated)
			}
		})
	}
}

var oneADay = extended("receivers: {hook: {limit: {messages: 1, per: 24h}}}")

func TestCriticalRepeatDoesNotWaitBehindAWarning(t *testing.T) {
	t.Parallel()
	withRig(t, 1, replaceOnce(oneADay, "repeat_interval: 4h", "repeat_interval: 9m"), func(r *rig) {
		r.fire("w job=web", "down job=db severity=critical")
		r.until(minute)
		r.fire("slow job=db")
		r.until(11 * minute)
		if got := r.sentTo("hook"); !slices.Contains(got, "10m10s hook firing down,slow") {
			t.Errorf("no repeat among %v", got)
		}
	})
}

// slowRank delays one call of Rank, and so the decision of a delivery.
type slowRank struct {
	dispatcher.Peers
	delay atomic.Int64
}

func (p *slowRank) Rank(key model.DeliveryKey) (rank, of int) {
	time.Sleep(time.Duration(p.delay.Swap(0)))
	return p.Peers.Rank(key)
}

func TestCriticalAlertComesWhileItsGroupIsQueued(t *testing.T) {
	t.Parallel()
	peers := &slowRank{}
	withRig(t, 1, oneADay, func(r *rig) {
		r.storm(2)
		r.until(minute)
		r.clear()
		peers.delay.Store(int64(2*minute + sec)) // from the tick at 2m10s until after the next
		r.until(3 * minute)
		r.fire("down job=0001 severity=critical")
		r.until(5 * minute)
		r.expect("4m11s hook firing down,w0001")
	}, func(o *dispatcher.Options) { peers.Peers, o.Peers = o.Peers, peers })
}

// Each message has one new alert and lacks the previous one.
func TestLimitCountsWithoutSendResolved(t *testing.T) {
	t.Parallel()
	yaml := extended("receivers: {hook: {limit: {messages: 3, per: 1h}}}")
	withRig(t, 3, replaceOnce(yaml, "- url: http://localhost/", "- {url: 'http://localhost/', send_resolved: false}"), func(r *rig) {
		for i := range 6 {
			r.fire(fmt.Sprint("w", i))
			r.until(time.Duration(i+1) * 2 * minute)
			r.resolve(fmt.Sprint("w", i))
		}
		if got := r.warnings(); len(got) != 3 {
			t.Errorf("got %v, want three", got)
		}
	})
}

func TestLimitAfterTwoSendersWithoutAQuorum(t *testing.T) {
	t.Parallel()
	withRig(t, 2, limits, func(r *rig) {
		r.twoSendersWithoutAQuorum()
		r.fire("c")
		r.until(15 * minute)
		r.expect("6m10.1s hook firing a,b,c")
	})
}
