package dispatcher_test

import (
	"strings"
	"testing"
	"time"
)

// expectWhy checks that `tocsin why a` has the phrases. One that begins with "!" must be absent.
func (tc *testCluster) expectWhy(phrases ...string) {
	tc.t.Helper()
	got := tc.nodes[0].explain(&acks{}, "alertname=a")
	for _, phrase := range phrases {
		text, isAbsent := strings.CutPrefix(phrase, "!")
		if strings.Contains(strings.Join(strings.Fields(got), " "), text) == isAbsent {
			tc.t.Errorf("at %v, want %q in\n%s", time.Since(tc.t0), phrase, got)
		}
	}
}

// withInterval gives escalationConfig a route with a time interval. kind is "active" or "mute".
func withInterval(kind, start, end string) string {
	return replaceOnce(escalationConfig, "repeat_interval: 4h\n", "repeat_interval: 4h\n"+
		"  routes: [{"+kind+"_time_intervals: [hours]}]\n"+
		"time_intervals: [{name: hours, time_intervals: [{times: [{start_time: '"+start+"', end_time: '"+end+"'}]}]}]\n")
}

func TestWhyPromisesNothingThatAMuteWillPrevent(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	const escalation, repeat = "00:15:10 Escalates to receiver leads", "04:02:10 Webhook is notified again"
	for name, c := range map[string]struct {
		conf string
		// silence holds the start and the end of a silence of alert a, if there is one.
		silence            []time.Duration
		other              bool // alert b fires too
		escalates, repeats bool
		step               string
	}{
		"the active interval ends":       {conf: withInterval("active", "00:00", "00:10"), step: "00:10:00 Muted outside of hours in 9 min"},
		"it ends after the escalation":   {conf: withInterval("active", "00:00", "00:16"), escalates: true, step: "00:16:00 Muted outside of hours"},
		"it outlasts the repeat":         {conf: withInterval("active", "00:00", "05:00"), escalates: true, repeats: true, step: "!Muted"},
		"a mute interval begins":         {conf: withInterval("mute", "00:15", "06:00"), step: "00:15:00 Muted by hours"},
		"a silence begins":               {conf: escalationConfig, silence: []time.Duration{10 * minute, 5 * time.Hour}, step: "00:10:00 A silence by ann begins in 9 min: new disks"},
		"a silence begins later":         {conf: escalationConfig, silence: []time.Duration{5 * time.Hour, 6 * time.Hour}, escalates: true, repeats: true, step: "05:00:00 A silence by ann"},
		"a silence spares another alert": {conf: escalationConfig, silence: []time.Duration{10 * minute, 5 * time.Hour}, other: true, escalates: true, repeats: true, step: "A silence by ann"},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, c.conf, func(tc *testCluster) {
				if c.silence != nil {
					tc.silences.put("s", "a", tc.t0.Add(c.silence[0]), tc.t0.Add(c.silence[1]))
				}
				tc.nodes[0].post(24*time.Hour, "a")
				if c.other {
					tc.nodes[0].post(24*time.Hour, "b")
				}
				tc.sleepUntil(minute)
				not := map[bool]string{false: "!"}
				tc.expectWhy(c.step, not[c.escalates]+escalation, not[c.escalates]+"Escalates to leads", not[c.repeats]+repeat)
				tc.sleepUntil(4*time.Hour + 3*minute)
				if escalated, repeated := len(tc.sentTo("leads")) > 0, len(tc.sentTo("hook")) > 1; escalated != c.escalates || repeated != c.repeats {
					t.Errorf("escalated: %t, repeated: %t; want %t and %t", escalated, repeated, c.escalates, c.repeats)
				}
			}, withHistory)
		})
	}
}

// The timer starts over after a long mute.
func TestWhyPromisesNoEscalationAcrossAMute(t *testing.T) {
	withCluster(t, 1, withInterval("mute", "00:05", "00:25"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.expectWhy("!Escalates", "00:05:00 Muted by hours")
		tc.sleepUntil(31 * minute)
		if got := tc.sentTo("boss"); len(got) > 0 {
			t.Errorf("boss got %q, want nothing yet", got)
		}
	}, withHistory)
}

func TestWhyPromisesNoFirstNotificationInAMute(t *testing.T) {
	withCluster(t, 1, withInterval("active", "00:00", "00:10"), func(tc *testCluster) {
		tc.sleepUntil(10*minute - 5*sec)
		tc.fire("a")
		tc.expectWhy("Not notified before a mute begins in 5 s.", "!is notified")
		tc.sleepUntil(20 * minute)
		tc.expect()
	}, withHistory)
}
