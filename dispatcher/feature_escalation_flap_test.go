package dispatcher_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// firstEscalation returns when leads was first notified, or 0.
func (tc *testCluster) firstEscalation() time.Duration {
	all := tc.notifications()
	if i := slices.IndexFunc(all, func(n notification) bool { return n.receiver == "leads" }); i >= 0 {
		return all[i].at
	}
	return 0
}

// flappingConfigs holds the ways in which "a" escalates to leads after 15 minutes.
func flappingConfigs() map[string]string {
	const (
		hook     = "  - url: http://localhost/\n"
		level    = "escalate: [{after: 15m, to: leads}]"
		rotation = "rotation: {members: [boss], start: 1999-12-27 09:00, shift: 1w}"
	)
	return map[string]string{
		"plain":            inhibitedConfig,
		"no send_resolved": replaceOnce(inhibitedConfig, hook, hook+"    send_resolved: false\n"),
		"no integration":   replaceOnce(inhibitedConfig, "  webhook_configs:\n"+hook, ""),
		"rotation":         replaceOnce(inhibitedConfig, level, level+", "+rotation),
		"own step":         replaceOnce(inhibitedConfig, level, rotation+"}, boss: {"+level),
	}
}

// I22: an alert needs attention for 9 minutes of every 13. The gaps do not delay its escalation.
func TestEscalatesAcrossShortGaps(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	gaps := map[string]struct{ begin, end func(*testCluster) }{
		"resolved": {func(tc *testCluster) { tc.resolve("a") }, func(tc *testCluster) { tc.fire("a") }},
		"another alert in the gap": {func(tc *testCluster) {
			tc.resolve("a")
			tc.sleepUntil(10*minute + 30*sec)
			tc.fire("b")
			tc.sleepUntil(11 * minute)
			tc.resolve("b")
		}, func(tc *testCluster) { tc.fire("a") }},
		"another alert ends the gap": {func(tc *testCluster) {
			tc.resolve("a")
			tc.sleepUntil(11 * minute)
			tc.fire("b")
		}, func(tc *testCluster) { tc.fire("a") }},
		"inhibited": {func(tc *testCluster) { tc.fire("cause") }, func(tc *testCluster) { tc.resolve("cause") }},
		"silenced":  {func(tc *testCluster) { tc.silences.put("s", "a", time.Now(), time.Now().Add(4*minute)) }, func(*testCluster) {}},
	}
	for config, yaml := range flappingConfigs() {
		for name, gap := range gaps {
			for _, event := range []string{"nothing", "restart in the gap", "restart after the gap", "failing receiver"} {
				if strings.HasPrefix(event, "restart") && config == "no integration" || event == "failing receiver" && config == "own step" {
					continue // there is no record of the timer, or no difference
				}
				t.Run(fmt.Sprint(config, "/", name, "/", event), func(t *testing.T) {
					withCluster(t, 2, yaml, func(tc *testCluster) {
						if event == "failing receiver" {
							tc.breakReceiver("hook", 0, time.Hour, func(context.Context, int, *notify.Message) notify.Result { return unavailable })
						}
						restartAt := func(at time.Duration, when string) {
							tc.sleepUntil(at)
							if event == when {
								tc.restartAll(yaml)
							}
						}
						tc.fire("a")
						tc.sleepUntil(9 * minute)
						gap.begin(tc)
						restartAt(12*minute, "restart in the gap")
						tc.sleepUntil(13 * minute)
						gap.end(tc)
						restartAt(15*minute, "restart after the gap")
						tc.sleepUntil(22 * minute)
						if at := tc.firstEscalation(); at.Truncate(sec) != 15*minute+10*sec {
							t.Errorf("leads was first notified at %v, want 15m10s", at)
						}
					})
				})
			}
		}
	}
}

// I22: an acknowledgement or a long gap gives the next firing the full time. Another alert always gets it.
func TestEscalationStartsOverAfterAnswerOrLongGap(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	for config, yaml := range flappingConfigs() {
		for name, c := range map[string]struct {
			acked   bool
			next    string
			firesAt time.Duration
		}{
			"acknowledged, then the same alert": {true, "a", 13 * minute},
			"acknowledged, then another alert":  {true, "b", 13 * minute},
			"short gap, then another alert":     {false, "b", 13 * minute},
			"long gap":                          {false, "a", 26 * minute},
		} {
			t.Run(config+"/"+name, func(t *testing.T) {
				k := &acks{}
				withCluster(t, 2, yaml, func(tc *testCluster) {
					tc.fire("a")
					tc.sleepUntil(9*minute - sec)
					if c.acked {
						k.set(k.recordFor(tc, time.Hour, "a"))
					}
					tc.sleepUntil(9 * minute)
					tc.resolve("a")
					tc.sleepUntil(c.firesAt)
					tc.fire(c.next)
					tc.sleepUntil(45 * minute)
					if at, want := tc.firstEscalation(), c.firesAt+15*minute+10*sec; at.Truncate(sec) != want {
						t.Errorf("leads was first notified at %v, want %v", at, want)
					}
				}, k.use)
			})
		}
	}
}

// I22: after a gap, an alert resumes only a count that it took part in, and only if it was not away for long.
// Restarts change nothing.
func TestAlertsDoNotResumeCountsOfOthers(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	type firing struct {
		alert       string
		from, until int // in minutes
	}
	for name, c := range map[string]struct {
		firings []firing
		want    int
	}{
		"the second alert flaps":    {[]firing{{"a", 0, 2}, {"b", 12, 14}, {"b", 18, 40}}, 27},
		"others fill a long gap":    {[]firing{{"a", 0, 2}, {"b", 8, 10}, {"c", 16, 18}, {"a", 24, 45}}, 39},
		"others fill each of a few": {[]firing{{"a", 0, 2}, {"b", 5, 7}, {"a", 10, 12}, {"c", 15, 17}, {"a", 20, 25}}, 20},
	} {
		for _, restarts := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/restarts=", restarts), func(t *testing.T) {
				withCluster(t, 3, oneStepConfig, func(tc *testCluster) {
					for _, f := range c.firings {
						if restarts && f.from > 0 {
							tc.sleepUntil(time.Duration(f.from-1) * minute)
							tc.restartAll(oneStepConfig)
						}
						tc.sleepUntil(time.Duration(f.from) * minute)
						tc.fire(f.alert)
						tc.sleepUntil(time.Duration(f.until) * minute)
						tc.resolve(f.alert)
					}
					if at, want := tc.firstEscalation(), time.Duration(c.want)*minute+10*sec; at.Truncate(sec) != want {
						t.Errorf("leads was first notified at %v, want %v", at, want)
					}
				})
			})
		}
	}
}

// why does not claim that a firing of a few seconds has waited for the whole delay.
func TestWhySaysThatCountBeganEarlier(t *testing.T) {
	withCluster(t, 1, oneStepConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(9 * minute)
		tc.resolve("a")
		tc.sleepUntil(16 * minute)
		tc.fire("a")
		tc.sleepUntil(17 * minute)
		got := strings.Join(strings.Fields(tc.nodes[0].explain(&acks{}, `alertname="a"`)), " ")
		if want := "Escalated to receiver leads. The count of 15m at hook began with an earlier firing in its group."; !strings.Contains(got, want) {
			t.Errorf("why = %q, want it to contain %q", got, want)
		}
	})
}

// I22: the acknowledgement of one alert does not keep another of its group from escalating by flapping.
func TestFlapsBesideAcknowledgedAlert(t *testing.T) {
	k := &acks{}
	withCluster(t, 3, oneStepConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		k.set(k.recordFor(tc, time.Hour, "a"))
		for at := 4 * minute; at < 30*minute; at += 12 * minute {
			tc.sleepUntil(at)
			tc.fire("b")
			tc.sleepUntil(at + 8*minute)
			tc.resolve("b")
		}
		if at := tc.firstEscalation(); at != 19*minute+10*sec {
			t.Errorf("leads was first notified at %v, want 19m10s", at)
		}
	}, k.use)
}

// A restarted node sees the run of b for the first time, but must not take a's old count for a recent one.
func TestRestartRevivesNoLapsedCount(t *testing.T) {
	yaml := withTocsinYAML("receivers: {hook: {escalate: [{after: 15m, to: leads}, {after: 40m, to: sms}]}}")
	withCluster(t, 3, yaml, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.silences.putMatcher("a", model.Matcher{Type: model.MatchEqual, Name: "alertname", Value: "a"}, time.Now(), tc.t0.Add(41*minute))
		tc.sleepUntil(12 * minute)
		tc.fire("b")
		tc.sleepUntil(41*minute + sec)
		tc.restartAll(yaml)
		tc.fire("a", "b")
		tc.sleepUntil(52 * minute)
		tc.expectSentTo("sms")
		tc.sleepUntil(59 * minute)
		if got := tc.sentTo("sms"); len(got) != 1 {
			t.Errorf("sms got %q, want one escalation", got)
		}
	})
}
