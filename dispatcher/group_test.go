package dispatcher_test

import (
	"fmt"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
)

const sec = time.Second

func TestGroupWaitThenInterval(t *testing.T) {
	withRig(t, 1, simple("30s", "5m", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a")
		r.until(10 * sec)
		n.fire("b")
		r.until(29*sec + 999*time.Millisecond)
		r.expect()
		r.until(31 * sec)
		r.expect("30s hook firing a,b")
		n.fire("c")
		r.until(330*sec - time.Millisecond)
		r.expect()
		r.until(331 * sec)
		r.expect("5m30s hook firing a,b,c")
		n.resolve("b")
		r.until(631 * sec)
		r.expect("10m30s hook firing a,c resolved b")
		n.resolve("a", "c")
		r.until(3600 * sec)
		r.expect("15m30s hook resolved a,c")
	})
}

func TestRepeatInterval(t *testing.T) {
	withRig(t, 1, simple("1s", "5s", "12s"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a")
		r.until(60 * sec)
		// The group ticks at 1, 6, 11 and 16 s. It repeats at the first tick more than 12 s after a
		// message.
		r.expect("1s hook firing a", "16s hook firing a", "31s hook firing a", "46s hook firing a")
	})
}

func TestOldAlertIsNotifiedAtOnce(t *testing.T) {
	withRig(t, 1, simple("30s", "5m", "4h"), func(r *rig) {
		n := r.nodes[0]
		old := newAlert("a", time.Now().Add(-time.Minute), time.Now().Add(time.Hour), time.Now())
		young := newAlert("b", time.Now(), time.Now().Add(time.Hour), time.Now())
		n.Post([]alert.Alert{old, young})
		r.until(1)
		r.expect("0s hook firing a,b")
	})
}

// An alert that resolved and fires again waits for the group wait, even if it has its old StartsAt.
// A Prometheus that could not connect while the alert resolved first sends its queued request, in
// which the alert fires, and then the next one.
func TestOldRequestOfAResolvedAlert(t *testing.T) {
	for _, c := range []struct {
		again bool
		want  []string
	}{{false, nil}, {true, []string{"2m30s hook firing a"}}} {
		withRig(t, 1, simple("30s", "1m", "4h"), func(r *rig) {
			n := r.nodes[0]
			n.fire("a")
			r.until(40 * sec)
			n.resolve("a")
			r.until(2 * time.Minute)
			r.expect("30s hook firing a", "1m30s hook resolved a")
			n.Post([]alert.Alert{newAlert("a", r.zero, r.zero.Add(time.Hour), n.now())})
			r.until(2*time.Minute + 5*ms)
			if !c.again {
				n.Post([]alert.Alert{newAlert("a", r.zero, r.zero.Add(40*sec), n.now())})
			}
			r.until(10 * time.Minute)
			r.expect(c.want...)
		})
	}
}

// When groups are rebuilt from the store, the order of their alerts does not matter.
func TestOldAlertsAreNotifiedAtOnceAfterReload(t *testing.T) {
	conf := simple("30s", "5m", "4h")
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		for i := range 20 {
			job := fmt.Sprintf(" job=j%d", i)
			old := newAlert("old"+job, time.Now().Add(-time.Minute), time.Now().Add(time.Hour), time.Now())
			young := newAlert("young"+job, time.Now(), time.Now().Add(time.Hour), time.Now())
			n.store.Put(n.now(), []alert.Alert{old, young})
		}
		n.apply(1, conf)
		r.until(1)
		if len(r.notifications()) != 20 {
			t.Errorf("%d messages", len(r.notifications()))
		}
	})
}

func TestStartDelay(t *testing.T) {
	withRig(t, 1, simple("1s", "6s", "10m"), func(r *rig) {
		n := r.nodes[0]
		r.until(1 * sec)
		old := newAlert("test1", time.Now().Add(-100*sec), time.Now().Add(time.Hour), time.Now())
		n.Post([]alert.Alert{old})
		r.until(2 * sec)
		n.fire("test2")
		// A reload during the start delay returns at once.
		before := time.Now()
		n.apply(1, simple("1s", "6s", "10m"))
		if took := time.Since(before); took != 0 {
			t.Errorf("reload took %v", took)
		}
		r.until(4999 * time.Millisecond)
		r.expect()
		r.until(6 * sec)
		r.expect("5s hook firing test1,test2")
		n.fire("test3")
		r.until(12 * sec)
		r.expect("11s hook firing test1,test2,test3")
	}, func(o *dispatcher.Options) { o.StartDelay = 5 * sec })
}

// Stop does not wait for the rest of the start delay. TestStartDelay covers reloads.
func TestStopDuringStartDelay(t *testing.T) {
	withRig(t, 1, simple("1s", "6s", "10m"), func(r *rig) {
		r.nodes[0].fire("a")
		r.until(2 * sec)
		r.nodes[0].stop()
		if took := time.Since(r.zero); took > 3*sec {
			t.Errorf("stopped after %v", took)
		}
		r.expect()
	}, func(o *dispatcher.Options) { o.StartDelay = time.Minute })
}

func TestReloadRestartsTimers(t *testing.T) {
	conf := simple("1s", "6s", "10m")
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		r.until(1 * sec)
		n.fire("test1")
		r.until(3 * sec)
		r.expect("2s hook firing test1")
		r.ledger.setConfig(2)
		n.apply(2, conf)
		r.until(4 * sec)
		n.fire("test2")
		r.until(20 * sec)
		r.expect("9s hook firing test1,test2")
	})
}

func TestResolvedRules(t *testing.T) {
	conf := `
route:
  receiver: with
  group_by: [job]
  group_wait: 1s
  group_interval: 10s
  repeat_interval: 1h
  routes:
  - receiver: with
    continue: true
  - receiver: without
receivers:
- name: with
  webhook_configs: [{url: http://localhost/}]
- name: without
  webhook_configs: [{url: http://localhost/, send_resolved: false}]
`
	withRig(t, 1, conf, func(r *rig) {
		n := r.nodes[0]
		n.fire("a", "b")
		r.until(5 * sec)
		r.sort()
		r.expect("1s with firing a,b", "1s without firing a,b")
		n.resolve("b")
		r.until(15 * sec)
		r.expect("11s with firing a resolved b")
		n.resolve("a")
		r.until(25 * sec)
		r.expect("21s with resolved a")
		if r.ledger.stats().silent != 1 {
			t.Errorf("%d silent settlements, want one for the receiver without send_resolved", r.ledger.stats().silent)
		}
		// An alert that fires and resolves between two ticks is not notified.
		n.fire("c")
		r.until(25*sec + 500*time.Millisecond)
		n.resolve("c")
		r.until(100 * sec)
		r.expect()
		n.fire("a")
		r.until(102 * sec)
		r.sort()
		r.expect("1m41s with firing a", "1m41s without firing a")
		if reason := r.nodes[0].Pending(); reason != 0 {
			t.Errorf("%d deliveries pending", reason)
		}
	})
}
