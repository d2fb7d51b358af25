package dispatcher_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/heartbeat"
)

const (
	prometheusBeat = "heartbeats: [{name: prom, matchers: [alertname=Watchdog], by: [job]}]\n"
	calledBeat     = "heartbeats: [{name: backup, after: 1h}]\n"
)

// postBeats posts silenced heartbeat alerts every minute, and returns at t0+until. The last post is
// a minute earlier.
func (tc *testCluster) postBeats(until time.Duration, specs ...string) {
	tc.silences.put("s", "Watchdog", tc.t0, tc.t0.Add(24*time.Hour))
	for at := time.Since(tc.t0); at < until; at += minute {
		tc.sleepUntil(at + 500*ms) // between two checks
		for _, n := range tc.nodes {
			n.post(4*minute, specs...)
		}
		tc.sleepUntil(at + minute)
	}
}

// I21: a lost heartbeat is notified once.
func TestHeartbeatIsLostOnce(t *testing.T) {
	yaml := withTocsinYAML(prometheusBeat)
	withCluster(t, 3, yaml, func(tc *testCluster) {
		tc.postBeats(11*minute, "Watchdog job=eu", "Watchdog job=us")
		tc.postBeats(20*minute, "Watchdog job=us")
		lost := tc.lastNotification().alerts[0].Alert
		if lost.Labels.Get("job") != "eu" || lost.Annotations.Get("description") != "Last heard at 2000-01-01 00:10:01 UTC." {
			t.Errorf("lost alert has labels %v and annotations %v, want job=eu and the time of the last beat", lost.Labels, lost.Annotations.Map())
		}
		tc.expect("15m11s hook firing HeartbeatLost")
		for _, n := range tc.nodes {
			n.store.GC(n.now())
		}
		tc.restartAll(yaml)
		tc.postBeats(40*minute, "Watchdog job=us")
		tc.expect()
		tc.postBeats(50*minute, "Watchdog job=eu", "Watchdog job=us")
		tc.expect("41m11s hook resolved HeartbeatLost")
	})
}

// The source sends beats for ten minutes, and each case's event happens a minute later.
func TestWhenHeartbeatIsLost(t *testing.T) {
	yaml := withTocsinYAML(prometheusBeat)
	for name, c := range map[string]struct {
		event func(*testCluster)
		want  []string
	}{
		"a reload":                     {func(tc *testCluster) { tc.nodes[0].apply(1, yaml) }, []string{"15m11s hook firing HeartbeatLost"}},
		"a clock jumps":                {func(tc *testCluster) { tc.nodes[0].clockOffset.Store(int64(time.Hour)) }, []string{"15m11s hook firing HeartbeatLost"}},
		"resolved alert is not a beat": {func(tc *testCluster) { tc.resolve("Watchdog job=eu") }, []string{"15m11s hook firing HeartbeatLost"}},
		"node is partitioned":          {func(tc *testCluster) { partition(3, tc.nodes[0]) }, []string{"25m11s hook firing HeartbeatLost"}},
		"node is down for longer than the timeout": {func(tc *testCluster) {
			tc.nodes[0].stop()
			tc.sleepUntil(20 * minute)
			tc.restartAll(yaml)
		}, []string{"25m11s hook firing HeartbeatLost"}},
		"heartbeat is removed after the loss": {func(tc *testCluster) {
			tc.sleepUntil(20 * minute)
			tc.nodes[0].apply(1, withTocsinYAML(""))
		}, []string{"15m11s hook firing HeartbeatLost", "22m0s hook resolved HeartbeatLost"}},
		"grouping labels change": {func(tc *testCluster) {
			tc.nodes[0].apply(1, strings.Replace(yaml, "by: [job]}", "by: [job, zone]}", 1))
			tc.postBeats(30*minute, "Watchdog job=eu zone=a")
		}, nil},
		"source is forgotten": {func(tc *testCluster) {
			tc.postBeats(20*minute, "Watchdog job=us")
			if gone, err := tc.nodes[0].Heartbeats().Forget("prom", map[string]string{"job": "eu"}); len(gone) != 1 {
				tc.t.Errorf("Forget() = %v, %v; want one source", gone, err)
			}
			tc.postBeats(30*minute, "Watchdog job=us")
		}, []string{"15m11s hook firing HeartbeatLost", "21m11s hook resolved HeartbeatLost"}},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, yaml, func(tc *testCluster) {
				tc.postBeats(11*minute, "Watchdog job=eu")
				c.event(tc)
				tc.sleepUntil(30 * minute)
				tc.expect(c.want...)
			})
		})
	}
}

func TestHeartbeatNeverReceived(t *testing.T) {
	withCluster(t, 3, withTocsinYAML(prometheusBeat), func(tc *testCluster) {
		tc.sleepUntil(10 * minute)
		tc.postBeats(20*minute, "Watchdog job=eu")
		tc.expect("5m11s hook firing HeartbeatLost", "11m11s hook resolved HeartbeatLost")
	})
}

// A call of Beat reaches the other nodes as a marker, and restarts do not postpone the loss.
func TestCalledHeartbeat(t *testing.T) {
	yaml := withTocsinYAML(calledBeat)
	withCluster(t, 2, yaml, func(tc *testCluster) {
		tc.sleepUntil(30 * minute)
		called, other := tc.nodes[0], tc.nodes[1]
		if err := called.Heartbeats().Beat("backup", "10.0.0.9"); err != nil {
			t.Fatal(err)
		}
		if err := called.Heartbeats().Beat("backpu", ""); !errors.Is(err, heartbeat.ErrUnknown) {
			t.Errorf("Beat(unknown name) = %v, want ErrUnknown", err)
		}
		for record := range called.store.All() {
			other.Merge([]alert.Alert{*record.Load()})
			forged := alert.FromLabels(record.Load().Labels)
			forged.StartsAt, forged.UpdatedAt = alert.Nanos(other.now()), alert.Nanos(other.now())+1
			if other.Post([]alert.Alert{forged}).Collided != 1 {
				t.Error("a post replaced a marker")
			}
		}
		tc.sleepUntil(70 * minute)
		tc.restartAll(yaml)
		tc.sleepUntil(100 * minute)
		tc.expect("1h30m10s hook firing HeartbeatLost")
	})
}

func TestHeartbeatSourcesAreLimited(t *testing.T) {
	withCluster(t, 1, withTocsinYAML(prometheusBeat), func(tc *testCluster) {
		var specs []string
		for i := range heartbeat.MaxSources + 50 {
			specs = append(specs, fmt.Sprint("Watchdog job=", i))
		}
		tc.postBeats(2*minute, specs...)
		if got := len(tc.nodes[0].Heartbeats().List()); got != heartbeat.MaxSources {
			t.Errorf("%d sources are watched, want MaxSources", got)
		}
	})
}

// I21: a new node receives a HeartbeatLost alert a few seconds before the marker of its source.
func TestNewNodeDoesNotResolveALoss(t *testing.T) {
	t.Parallel()
	for _, beat := range []string{prometheusBeat, replaceOnce(prometheusBeat, ", by: [job]", "")} {
		withCluster(t, 1, withTocsinYAML(beat), func(tc *testCluster) {
			tc.postBeats(minute, "Watchdog job=eu")
			tc.sleepUntil(6 * minute)
			lost := *tc.lastNotification().alerts[0].Alert
			n := tc.addNode(1, 2, func(o *dispatcher.Options) { o.InSync = func() bool { return false } })
			n.apply(1, withTocsinYAML(beat))
			n.Merge([]alert.Alert{lost})
			tc.sleepUntil(6*minute + 3*sec)
			if got, _ := n.store.Get(lost.Hash); got.Load().Resolved(n.now()) {
				t.Errorf("%v is resolved without a beat", lost.Labels)
			}
		})
	}
}

func TestHeartbeatIsLostAgainAfterTheClockWentBack(t *testing.T) {
	t.Parallel()
	withCluster(t, 1, withTocsinYAML(prometheusBeat), func(tc *testCluster) {
		n := tc.nodes[0]
		n.clockOffset.Store(int64(time.Hour))
		tc.postBeats(minute, "Watchdog job=eu")
		tc.sleepUntil(6 * minute)
		tc.postBeats(8*minute, "Watchdog job=eu")
		tc.clearNotifications()
		n.clockOffset.Store(0)
		tc.sleepUntil(15 * minute)
		tc.expect("12m11s hook firing HeartbeatLost")
	})
}

func TestPostedAlertsDoNotCrowdOutALoss(t *testing.T) {
	t.Parallel()
	withCluster(t, 1, withTocsinYAML(prometheusBeat), func(tc *testCluster) {
		tc.fire("HeartbeatLost job=forged")
		tc.sleepUntil(minute)
		tc.clearNotifications()
		tc.sleepUntil(6 * minute)
		tc.expect("5m11s hook firing HeartbeatLost")
	}, func(o *dispatcher.Options) { o.Store = alert.NewStore(alert.Options{PerAlertnameLimit: 1}) })
}

func TestReloadAddsNoSource(t *testing.T) {
	t.Parallel()
	withCluster(t, 1, withTocsinYAML(prometheusBeat), func(tc *testCluster) {
		tc.sleepUntil(minute)
		tc.postBeats(2*minute, "Watchdog job=eu")
		tc.nodes[0].apply(1, withTocsinYAML(prometheusBeat))
		if got := tc.nodes[0].Heartbeats().List(); len(got) != 1 {
			t.Errorf("List() = %v, want one source", got)
		}
	})
}
