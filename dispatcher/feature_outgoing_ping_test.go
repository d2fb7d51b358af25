package dispatcher_test

import (
	"testing"
	"time"

	"tocsin/fsm/model"
)

func TestPings(t *testing.T) {
	withCluster(t, 3, withTocsinYAML(prometheusBeat+"pings: [{receiver: snitch, heard: [prom], delivers: [hook]}]"), func(tc *testCluster) {
		expectPings := func(pings int, held string) {
			t.Helper()
			if got, gotHeld := tc.sentTo("snitch"), tc.nodes[1].Pings()[0].Held; len(got) != pings || gotHeld != held {
				t.Errorf("got %v, held %q; want %d pings, held %q", got, gotHeld, pings, held)
			}
			tc.clearNotifications()
		}
		tc.silences.put("all", "TocsinPing", tc.t0, tc.t0.Add(24*time.Hour))
		tc.postBeats(10*minute, "Watchdog job=eu")
		expectPings(11, "")
		tc.nodes[0].stop()
		tc.sleepUntil(20 * minute)
		expectPings(4, "heartbeat prom is lost")
		tc.postBeats(30*minute, "Watchdog job=eu")
		expectPings(10, "")
		tc.breakReceiver("hook", 0, time.Hour, failsWith("503"))
		tc.fire("a")
		tc.postBeats(40*minute, "Watchdog job=eu")
		expectPings(5, "a notification does not get through to hook")
	})
}

// Each start begins the wait for HeartbeatLost again, so only the outside service can report the loss.
func TestRestartsDoNotKeepPingsGoing(t *testing.T) {
	yaml := withTocsinYAML(prometheusBeat + "pings: [{receiver: snitch, heard: [prom]}]")
	withCluster(t, 1, yaml, func(tc *testCluster) {
		tc.postBeats(2*minute, "Watchdog job=eu")
		for _, step := range []struct {
			until time.Duration
			held  string
		}{{5 * minute, ""}, {9 * minute, "heartbeat prom is overdue"}} {
			tc.restartAll(yaml)
			tc.sleepUntil(step.until)
			if held := tc.nodes[0].Pings()[0].Held; held != step.held {
				t.Errorf("at %s: held %q, want %q", step.until, held, step.held)
			}
		}
		tc.clearNotifications()
		for range 5 {
			tc.restartAll(yaml)
			time.Sleep(3 * minute)
		}
		tc.expect()
		tc.postBeats(27*minute, "Watchdog job=eu")
		if n := len(tc.sentTo("snitch")); n < 3 {
			t.Errorf("got %d pings in the three minutes after the heartbeat returned", n)
		}
	})
}

// A silence on a lost heartbeat releases the pings until the silence ends.
func TestSilencedLossHoldsNoPings(t *testing.T) {
	const tocsinYAML = `
heartbeats: [{name: prom, matchers: [alertname="Watchdog"], by: [job]}]
pings: [{receiver: snitch, heard: [prom]}]`
	withCluster(t, 3, withTocsinYAML(tocsinYAML), func(tc *testCluster) {
		expectHeld := func(want bool) {
			t.Helper()
			tc.clearNotifications()
			time.Sleep(2 * minute)
			if pings, held := tc.sentTo("snitch"), tc.nodes[1].Pings()[0].Held; (len(pings) == 0) != want || (held != "") != want {
				t.Errorf("got %v, held %q; want held = %t", pings, held, want)
			}
		}
		tc.postBeats(2*minute, "Watchdog job=eu")
		tc.sleepUntil(10 * minute)
		expectHeld(true)
		tc.silences.put("work", "HeartbeatLost", tc.t0, tc.t0.Add(20*minute))
		expectHeld(false)
		if got := tc.nodes[1].Heartbeats().List()[0].State(); got != "lost, silenced" {
			t.Errorf("state = %q, want lost, silenced", got)
		}
		tc.sleepUntil(21 * minute)
		expectHeld(true)
	})
}

// Only a silence that is meant for the loss of a heartbeat keeps the pings going.
func TestBroadSilenceHoldsPings(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	const tocsinYAML = `
heartbeats: [{name: prom, matchers: [alertname="Watchdog"], by: [job]}]
pings: [{receiver: snitch, heard: [prom]}]`
	for m, planned := range map[model.Matcher]bool{
		{Type: model.MatchNotEqual, Name: "env", Value: "staging"}:                    false,
		{Type: model.MatchRegexp, Name: "alertname", Value: ".+"}:                     false,
		{Type: model.MatchEqual, Name: "job", Value: "eu"}:                            false,
		{Type: model.MatchEqual, Name: "heartbeat", Value: "prom"}:                    true,
		{Type: model.MatchRegexp, Name: "alertname", Value: "HeartbeatLost|Watchdog"}: true,
	} {
		withCluster(t, 3, withTocsinYAML(tocsinYAML), func(tc *testCluster) {
			tc.postBeats(2*minute, "Watchdog job=eu")
			tc.silences.putMatcher("tried", m, time.Now(), tc.t0.Add(time.Hour))
			tc.postBeats(3*minute, "Watchdog job=eu")
			tc.clearNotifications()
			tc.postBeats(10*minute, "Watchdog job=eu")
			whileHeard := len(tc.sentTo("snitch"))
			tc.sleepUntil(50 * minute)
			if all := len(tc.sentTo("snitch")); planned && all < 45 || !planned && all > 0 {
				t.Errorf("%v: got %d pings, %d of them while the heartbeat was heard", m, all, whileHeard)
			}
		})
	}
}

// The maintenance of one site must not raise the outside service's alarm.
func TestSilenceOfOneSourceKeepsPings(t *testing.T) {
	const tocsinYAML = `
heartbeats: [{name: prom, matchers: [alertname="Watchdog"], by: [job]}]
pings: [{receiver: snitch, heard: [prom]}]`
	for name, c := range map[string]struct {
		beats   []string
		planned bool
	}{
		"another source is not muted": {beats: []string{"Watchdog job=eu", "Watchdog job=us"}},
		"the work is planned":         {beats: []string{"Watchdog job=eu"}, planned: true},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, withTocsinYAML(tocsinYAML), func(tc *testCluster) {
				tc.silences.putMatcher("site", model.Matcher{Type: model.MatchEqual, Name: "job", Value: "eu"}, tc.t0, tc.t0.Add(time.Hour))
				if c.planned {
					tc.silences.put("work", "HeartbeatLost", tc.t0, tc.t0.Add(time.Hour))
				}
				tc.postBeats(20*minute, c.beats...)
				if n := len(tc.sentTo("snitch")); n < 19 {
					t.Errorf("got %d pings in 20 minutes", n)
				}
			})
		})
	}
}
