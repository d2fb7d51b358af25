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
	withCluster(t, 1, simpleConfig("30s", "5m", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		tc.sleepUntil(10 * sec)
		n.fire("b")
		tc.sleepUntil(29*sec + 999*time.Millisecond)
		tc.expect()
		tc.sleepUntil(31 * sec)
		tc.expect("30s hook firing a,b")
		n.fire("c")
		tc.sleepUntil(330*sec - time.Millisecond)
		tc.expect()
		tc.sleepUntil(331 * sec)
		tc.expect("5m30s hook firing a,b,c")
		n.resolve("b")
		tc.sleepUntil(631 * sec)
		tc.expect("10m30s hook firing a,c resolved b")
		n.resolve("a", "c")
		tc.sleepUntil(3600 * sec)
		tc.expect("15m30s hook resolved a,c")
	})
}

func TestRepeatInterval(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "5s", "12s"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		tc.sleepUntil(60 * sec)
		// The group ticks at 1, 6, 11 and 16 s. It repeats at the first tick more than 12 s after a
		// message.
		tc.expect("1s hook firing a", "16s hook firing a", "31s hook firing a", "46s hook firing a")
	})
}

func TestOldAlertIsNotifiedAtOnce(t *testing.T) {
	withCluster(t, 1, simpleConfig("30s", "5m", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		old := newAlert("a", time.Now().Add(-time.Minute), time.Now().Add(time.Hour), time.Now())
		young := newAlert("b", time.Now(), time.Now().Add(time.Hour), time.Now())
		n.Post([]alert.Alert{old, young})
		tc.sleepUntil(1)
		tc.expect("0s hook firing a,b")
	})
}

// An alert that resolved and fires again waits for the group wait, even if it has its old StartsAt.
// A Prometheus that could not connect while the alert resolved first sends its queued request, in
// which the alert fires, and then the next one.
func TestOldRequestOfAResolvedAlert(t *testing.T) {
	for _, c := range []struct {
		firesAgain bool
		want       []string
	}{{false, nil}, {true, []string{"2m30s hook firing a"}}} {
		withCluster(t, 1, simpleConfig("30s", "1m", "4h"), func(tc *testCluster) {
			n := tc.nodes[0]
			n.fire("a")
			tc.sleepUntil(40 * sec)
			n.resolve("a")
			tc.sleepUntil(2 * time.Minute)
			tc.expect("30s hook firing a", "1m30s hook resolved a")
			n.Post([]alert.Alert{newAlert("a", tc.t0, tc.t0.Add(time.Hour), n.now())})
			tc.sleepUntil(2*time.Minute + 5*ms)
			if !c.firesAgain {
				n.Post([]alert.Alert{newAlert("a", tc.t0, tc.t0.Add(40*sec), n.now())})
			}
			tc.sleepUntil(10 * time.Minute)
			tc.expect(c.want...)
		})
	}
}

// When groups are rebuilt from the store, the order of their alerts does not matter.
func TestOldAlertsAreNotifiedAtOnceAfterReload(t *testing.T) {
	conf := simpleConfig("30s", "5m", "4h")
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		for i := range 20 {
			job := fmt.Sprintf(" job=j%d", i)
			old := newAlert("old"+job, time.Now().Add(-time.Minute), time.Now().Add(time.Hour), time.Now())
			young := newAlert("young"+job, time.Now(), time.Now().Add(time.Hour), time.Now())
			n.store.Put(n.now(), []alert.Alert{old, young})
		}
		n.apply(1, conf)
		tc.sleepUntil(1)
		if len(tc.notifications()) != 20 {
			t.Errorf("got %d notifications, want 20", len(tc.notifications()))
		}
	})
}

func TestStartDelay(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "6s", "10m"), func(tc *testCluster) {
		n := tc.nodes[0]
		tc.sleepUntil(1 * sec)
		old := newAlert("test1", time.Now().Add(-100*sec), time.Now().Add(time.Hour), time.Now())
		n.Post([]alert.Alert{old})
		tc.sleepUntil(2 * sec)
		n.fire("test2")
		// A reload during the start delay returns at once.
		before := time.Now()
		n.apply(1, simpleConfig("1s", "6s", "10m"))
		if took := time.Since(before); took != 0 {
			t.Errorf("reload took %v, want no wait", took)
		}
		tc.sleepUntil(4999 * time.Millisecond)
		tc.expect()
		tc.sleepUntil(6 * sec)
		tc.expect("5s hook firing test1,test2")
		n.fire("test3")
		tc.sleepUntil(12 * sec)
		tc.expect("11s hook firing test1,test2,test3")
	}, func(o *dispatcher.Options) { o.StartDelay = 5 * sec })
}

// Stop does not wait for the rest of the start delay. TestStartDelay covers reloads.
func TestStopDuringStartDelay(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "6s", "10m"), func(tc *testCluster) {
		tc.nodes[0].fire("a")
		tc.sleepUntil(2 * sec)
		tc.nodes[0].stop()
		if took := time.Since(tc.t0); took > 3*sec {
			t.Errorf("Stop returned at %v, want at most 3s", took)
		}
		tc.expect()
	}, func(o *dispatcher.Options) { o.StartDelay = time.Minute })
}

func TestReloadRestartsTimers(t *testing.T) {
	conf := simpleConfig("1s", "6s", "10m")
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		tc.sleepUntil(1 * sec)
		n.fire("test1")
		tc.sleepUntil(3 * sec)
		tc.expect("2s hook firing test1")
		tc.ledger.setConfig(2)
		n.apply(2, conf)
		tc.sleepUntil(4 * sec)
		n.fire("test2")
		tc.sleepUntil(20 * sec)
		tc.expect("9s hook firing test1,test2")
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
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a", "b")
		tc.sleepUntil(5 * sec)
		tc.sortNotifications()
		tc.expect("1s with firing a,b", "1s without firing a,b")
		n.resolve("b")
		tc.sleepUntil(15 * sec)
		tc.expect("11s with firing a resolved b")
		n.resolve("a")
		tc.sleepUntil(25 * sec)
		tc.expect("21s with resolved a")
		if tc.ledger.stats().silent != 1 {
			t.Errorf("%d silent settlements, want one for the receiver without send_resolved", tc.ledger.stats().silent)
		}
		// An alert that fires and resolves between two ticks is not notified.
		n.fire("c")
		tc.sleepUntil(25*sec + 500*time.Millisecond)
		n.resolve("c")
		tc.sleepUntil(100 * sec)
		tc.expect()
		n.fire("a")
		tc.sleepUntil(102 * sec)
		tc.sortNotifications()
		tc.expect("1m41s with firing a", "1m41s without firing a")
		if pending := tc.nodes[0].Pending(); pending != 0 {
			t.Errorf("%d deliveries pending, want 0", pending)
		}
	})
}
