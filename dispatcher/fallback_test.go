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

func TestFallback(t *testing.T) {
	for name, c := range map[string]struct {
		answer  func(context.Context, int, *notify.Message) notify.Result
		until   time.Duration
		happens func(*rig)
		want    string
	}{
		"refused":      {fails("503"), 20 * minute, func(*rig) {}, "5m10s sms firing a"},
		"no answer":    {sleeps(time.Hour), 20 * minute, func(*rig) {}, "5m10s sms firing a"},
		"back in time": {fails("503"), 3 * minute, func(*rig) {}, ""},
		"no quorum":    {fails("503"), 20 * minute, func(r *rig) { r.nodes[0].stop(); r.nodes[1].stop(); partition(3, r.nodes[2]) }, "5m10s sms firing a"},
		"all restart":  {fails("503"), 20 * minute, func(r *rig) { r.restartAll(fallsBack) }, "5m10.5s sms firing a"},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, 3, fallsBack, func(r *rig) {
				r.breakReceiver("hook", 0, c.until, c.answer)
				r.fire("a")
				r.until(3 * minute)
				c.happens(r)
				r.until(30 * minute)
				r.fire("b") // hook works again, so the fallback must not get b
				r.until(45 * minute)
				if got := fmt.Sprint(r.sentTo("sms")); got != "["+c.want+"]" || len(r.sentTo("hook")) != 2 {
					r.t.Errorf("sms got %s, want [%s]; hook got %v, want two", got, c.want, r.sentTo("hook"))
				}
			})
		})
	}
}

func TestFallbackAfterTwoSendersWithoutAQuorum(t *testing.T) {
	t.Parallel()
	withRig(t, 2, fallsBack, func(r *rig) {
		r.twoSendersWithoutAQuorum()
		r.breakReceiver("hook", 0, time.Hour, fails("503"))
		r.fire("c")
		r.until(15 * minute)
		r.expect("11m10s sms firing a,b,c")
	})
}

// A hung receiver uses up its permits, so most groups cannot even try.
func TestFallbackOfGroupsThatWaitForAPermit(t *testing.T) {
	t.Parallel()
	withRig(t, 1, fallsBack, func(r *rig) {
		r.breakReceiver("hook", 0, 6*minute, sleeps(time.Hour))
		r.storm(10)
		r.until(5*minute + 11*sec)
		if got := r.sentTo("sms"); len(got) != 10 {
			t.Errorf("sms got %v, want all ten", got)
		}
		r.until(10 * minute)
	}, func(o *dispatcher.Options) { o.MaxSends = 4 })
}

func TestNoFallbackForOneMissedRecipient(t *testing.T) {
	t.Parallel()
	withRig(t, 1, fallsBack, func(r *rig) {
		r.breakReceiver("hook", 0, time.Hour, func(_ context.Context, _ int, m *notify.Message) notify.Result {
			if m.PendingOnly {
				return notify.Result{Err: errRefused, Retryable: true, Unsent: true, Data: m.Data}
			}
			return notify.Result{Data: model.Data{{Key: "tocsin.later", Kind: model.DatumStr, Str: "busy@example.org"}}}
		})
		r.fire("a")
		r.until(11 * minute)
		r.nodes[0].apply(1, fallsBack)
		r.until(20 * minute)
		r.expect("10s hook firing a")
	})
}

// After a reload the group ticks at once, and the ledger makes it wait for the group interval.
func TestNoFallbackWhileItIsTooEarly(t *testing.T) {
	t.Parallel()
	yaml := extended("receivers: {hook: {fallback: {after: 30s, to: sms}}}")
	withRig(t, 1, yaml, func(r *rig) {
		r.fire("a")
		r.until(20 * sec)
		r.fire("b")
		r.nodes[0].apply(1, yaml)
		r.until(5 * minute)
		r.expect("10s hook firing a", "2m0s hook firing a,b")
	})
}
