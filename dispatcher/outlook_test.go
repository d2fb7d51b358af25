package dispatcher_test

import (
	"context"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// outlook returns the outlook of the node's only group and integration.
func (n *node) outlook() dispatcher.Outlook {
	n.rig.t.Helper()
	groups := n.Groups(dispatcher.GroupFilter{})
	if len(groups) != 1 {
		n.rig.t.Fatalf("%d groups", len(groups))
	}
	all := n.Outlook(&groups[0])
	if len(all) != 1 {
		n.rig.t.Fatalf("%d integrations", len(all))
	}
	return all[0]
}

// The next message is sent at the time and for the reason that the outlook predicts.
func TestOutlookComesTrue(t *testing.T) {
	nights := replaceOnce(simple("10s", "1m", "4h"), "  group_wait", "  routes: [{mute_time_intervals: [night]}]\n  group_wait") + `
time_intervals:
- name: night
  time_intervals: [{times: [{start_time: '00:00', end_time: '07:00'}]}]
`
	for _, c := range []struct {
		name, conf string
		prepare    func(*rig)
		want       time.Duration
		reason     model.Reason
	}{
		{"a new alert", simple("10s", "1m", "4h"), func(*rig) {}, 10 * sec, model.ReasonFirst},
		{"a repeat", simple("10s", "1m", "30m"), func(r *rig) { r.until(5 * time.Minute) }, 31*time.Minute + 10*sec, model.ReasonRepeat},
		{"one more alert", simple("10s", "1m", "4h"), func(r *rig) { r.until(20 * sec); r.fire("a i=2") }, 70 * sec, model.ReasonNewAlerts},
		{"the end of a silence", simple("10s", "1m", "4h"), func(r *rig) {
			r.silences.put("s1", "a", r.zero, r.zero.Add(20*time.Minute))
			r.until(2 * time.Minute)
		}, 20*time.Minute + 10*sec, model.ReasonFirst},
		{"the end of the night", nights, func(r *rig) { r.until(2 * time.Minute) }, 7 * time.Hour, model.ReasonFirst},
	} {
		t.Run(c.name, func(t *testing.T) {
			withRig(t, 1, c.conf, func(r *rig) {
				n := r.nodes[0]
				n.post(24*time.Hour, "a i=1")
				c.prepare(r)
				before := len(r.notifications())
				o := n.outlook()
				if at := o.Next.Sub(r.zero); o.Reason != c.reason || (at-c.want).Abs() > time.Minute {
					t.Errorf("next at %v because of %v, want %v because of %v", at, o.Reason, c.want, c.reason)
				}
				r.until(o.Next.Sub(r.zero) - 61*sec)
				if early := len(r.notifications()); early != before {
					t.Errorf("%d messages came early", early-before)
				}
				r.until(o.Next.Sub(r.zero) + 61*sec)
				if got := r.last(); len(r.notifications()) != before+1 || got.reason != c.reason {
					t.Errorf("%d messages, the last %v because of %v", len(r.notifications())-before, got, got.reason)
				}
			})
		})
	}
}

func TestOutlookOfAFailure(t *testing.T) {
	withRig(t, 1, simple("1s", "1m", "4h"), func(r *rig) {
		r.respond = func(context.Context, int, *notify.Message) notify.Result {
			return notify.Result{Err: errRefused, Retryable: true}
		}
		r.fire("a")
		r.until(30 * sec)
		if o := r.nodes[0].outlook(); o.Failures == 0 || o.Notified || !o.Last.IsZero() || o.Next.Before(time.Now()) || o.Next.After(time.Now().Add(time.Minute)) {
			t.Errorf("%+v", o)
		}
	})
}
