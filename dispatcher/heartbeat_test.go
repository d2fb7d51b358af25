package dispatcher_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/heartbeat"
)

const (
	prometheusBeat = "heartbeats: [{name: prom, matchers: [alertname=Watchdog], by: [job]}]\n"
	calledBeat     = "heartbeats: [{name: backup, after: 1h}]\n"
)

// beats posts silenced alerts every minute. The last post is a minute before until.
func (r *rig) beats(until time.Duration, specs ...string) {
	r.silences.put("s", "Watchdog", r.zero, r.zero.Add(24*time.Hour))
	for at := time.Since(r.zero); at < until; at += minute {
		r.until(at + 500*ms) // between two checks
		for _, n := range r.nodes {
			n.post(4*minute, specs...)
		}
		r.until(at + minute)
	}
}

// I21: a lost heartbeat is notified once.
func TestHeartbeatIsLostOnce(t *testing.T) {
	yaml := extended(prometheusBeat)
	withRig(t, 3, yaml, func(r *rig) {
		r.beats(11*minute, "Watchdog job=eu", "Watchdog job=us")
		r.beats(20*minute, "Watchdog job=us")
		lost := r.last().alerts[0].Alert
		if lost.Labels.Get("job") != "eu" || lost.Annotations.Get("description") != "Last heard at 2000-01-01 00:10:01 UTC." {
			t.Errorf("%v says %v", lost.Labels, lost.Annotations.Map())
		}
		r.expect("15m11s hook firing HeartbeatLost")
		for _, n := range r.nodes {
			n.store.GC(n.now())
		}
		r.restartAll(yaml)
		r.beats(40*minute, "Watchdog job=us")
		r.expect()
		r.beats(50*minute, "Watchdog job=eu", "Watchdog job=us")
		r.expect("42m0s hook resolved HeartbeatLost")
	})
}

// The source sends beats until 10m, and an event happens a minute later.
func TestWhenHeartbeatIsLost(t *testing.T) {
	yaml := extended(prometheusBeat)
	for name, c := range map[string]struct {
		happens func(*rig)
		want    []string
	}{
		"a reload":            {func(r *rig) { r.nodes[0].apply(1, yaml) }, []string{"15m11s hook firing HeartbeatLost"}},
		"a clock jumps":       {func(r *rig) { r.nodes[0].shift.Store(int64(time.Hour)) }, []string{"15m11s hook firing HeartbeatLost"}},
		"resolved is no beat": {func(r *rig) { r.resolve("Watchdog job=eu") }, []string{"15m11s hook firing HeartbeatLost"}},
		"cut off":             {func(r *rig) { partition(3, r.nodes[0]) }, []string{"25m11s hook firing HeartbeatLost"}},
		"down for longer than its time": {func(r *rig) {
			r.nodes[0].stop()
			r.until(20 * minute)
			r.restartAll(yaml)
		}, []string{"25m11s hook firing HeartbeatLost"}},
		"removed after the loss": {func(r *rig) {
			r.until(20 * minute)
			r.nodes[0].apply(1, extended(""))
		}, []string{"15m11s hook firing HeartbeatLost", "22m0s hook resolved HeartbeatLost"}},
		"other labels in by": {func(r *rig) {
			r.nodes[0].apply(1, strings.Replace(yaml, "by: [job]}", "by: [job, zone]}", 1))
			r.beats(30*minute, "Watchdog job=eu zone=a")
		}, nil},
		"forgotten": {func(r *rig) {
			r.beats(20*minute, "Watchdog job=us")
			if gone, err := r.nodes[0].Heartbeats().Forget("prom", map[string]string{"job": "eu"}); len(gone) != 1 {
				r.t.Errorf("forgot %v: %v", gone, err)
			}
			r.beats(30*minute, "Watchdog job=us")
		}, []string{"15m11s hook firing HeartbeatLost", "21m11s hook resolved HeartbeatLost"}},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, 1, yaml, func(r *rig) {
				r.beats(11*minute, "Watchdog job=eu")
				c.happens(r)
				r.until(30 * minute)
				r.expect(c.want...)
			})
		})
	}
}

func TestHeartbeatNeverReceived(t *testing.T) {
	withRig(t, 3, extended(prometheusBeat), func(r *rig) {
		r.until(10 * minute)
		r.beats(20*minute, "Watchdog job=eu")
		r.expect("5m11s hook firing HeartbeatLost", "11m11s hook resolved HeartbeatLost")
	})
}

// A call reaches the other nodes as a marker, and restarts do not postpone the loss.
func TestCalledHeartbeat(t *testing.T) {
	yaml := extended(calledBeat)
	withRig(t, 2, yaml, func(r *rig) {
		r.until(30 * minute)
		called, other := r.nodes[0], r.nodes[1]
		if err := called.Heartbeats().Beat("backup", "10.0.0.9"); err != nil {
			t.Fatal(err)
		}
		if err := called.Heartbeats().Beat("backpu", ""); !errors.Is(err, heartbeat.ErrUnknown) {
			t.Errorf("a wrong name: %v", err)
		}
		for record := range called.store.All() {
			other.Merge([]alert.Alert{*record.Load()})
			forged := alert.FromLabels(record.Load().Labels)
			forged.StartsAt, forged.UpdatedAt = alert.Nanos(other.now()), alert.Nanos(other.now())+1
			if other.Post([]alert.Alert{forged}).Collided != 1 {
				t.Error("a post replaced a marker")
			}
		}
		r.until(70 * minute)
		r.restartAll(yaml)
		r.until(100 * minute)
		r.expect("1h30m10s hook firing HeartbeatLost")
	})
}

func TestHeartbeatSourcesAreLimited(t *testing.T) {
	withRig(t, 1, extended(prometheusBeat), func(r *rig) {
		var specs []string
		for i := range heartbeat.MaxSources + 50 {
			specs = append(specs, fmt.Sprint("Watchdog job=", i))
		}
		r.beats(2*minute, specs...)
		if got := len(r.nodes[0].Heartbeats().List()); got != heartbeat.MaxSources {
			t.Errorf("%d sources are watched", got)
		}
	})
}

// I21: a new node receives a HeartbeatLost alert a few seconds before the marker of its source.
func TestNewNodeDoesNotResolveALoss(t *testing.T) {
	t.Parallel()
	for _, beat := range []string{prometheusBeat, replaceOnce(prometheusBeat, ", by: [job]", "")} {
		withRig(t, 1, extended(beat), func(r *rig) {
			r.beats(minute, "Watchdog job=eu")
			r.until(6 * minute)
			lost := *r.last().alerts[0].Alert
			n := r.add(1, 2, func(o *dispatcher.Options) { o.InSync = func() bool { return false } })
			n.apply(1, extended(beat))
			n.Merge([]alert.Alert{lost})
			r.until(6*minute + 3*sec)
			if got, _ := n.store.Get(lost.Hash); got.Load().Resolved(n.now()) {
				t.Errorf("%v is resolved without a beat", lost.Labels)
			}
		})
	}
}

func TestHeartbeatIsLostAgainAfterTheClockWentBack(t *testing.T) {
	t.Parallel()
	withRig(t, 1, extended(prometheusBeat), func(r *rig) {
		n := r.nodes[0]
		n.shift.Store(int64(time.Hour))
		r.beats(minute, "Watchdog job=eu")
		r.until(6 * minute)
		r.beats(8*minute, "Watchdog job=eu")
		r.clear()
		n.shift.Store(0)
		r.until(15 * minute)
		r.expect("12m11s hook firing HeartbeatLost")
	})
}

func TestPostedAlertsDoNotCrowdOutALoss(t *testing.T) {
	t.Parallel()
	withRig(t, 1, extended(prometheusBeat), func(r *rig) {
		r.fire("HeartbeatLost job=forged")
		r.until(minute)
		r.clear()
		r.until(6 * minute)
		r.expect("5m11s hook firing HeartbeatLost")
	}, func(o *dispatcher.Options) { o.Store = alert.NewStore(alert.Options{PerAlertnameLimit: 1}) })
}

func TestReloadAddsNoSource(t *testing.T) {
	t.Parallel()
	withRig(t, 1, extended(prometheusBeat), func(r *rig) {
		r.until(minute)
		r.beats(2*minute, "Watchdog job=eu")
		r.nodes[0].apply(1, extended(prometheusBeat))
		if got := r.nodes[0].Heartbeats().List(); len(got) != 1 {
			t.Errorf("watched: %v", got)
		}
	})
}
