package dispatcher_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
)

// fallbackTimer describes the result of Undelivered in one line.
func (n *node) undelivered() string {
	var all []string
	for _, u := range n.Undelivered(func(model.DeliveryKey) bool { return true }) {
		text := u.Key.Receiver + " hangs"
		if u.Failures > 0 {
			text = u.Key.Receiver + " failed"
		}
		for _, o := range u.Reached {
			text += fmt.Sprintf(" (reached %s)", o.Key.Receiver)
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

func TestUndelivered(t *testing.T) {
	fail := func(tc *testCluster, receiver string) { tc.breakReceiver(receiver, 0, time.Hour, failsWith("503")) }
	for name, c := range map[string]struct {
		play func(*testCluster)
		want string
	}{
		"delivered": {func(tc *testCluster) { tc.sleepUntil(minute) }, ""},
		"failing":   {func(tc *testCluster) { fail(tc, "hook"); tc.sleepUntil(minute) }, "hook failed"},
		"fallback":  {func(tc *testCluster) { fail(tc, "hook"); tc.sleepUntil(7 * minute) }, "hook failed (reached sms)"},
		"failing fallback": {func(tc *testCluster) {
			tc.mu.Lock()
			tc.respond = failsWith("503")
			tc.mu.Unlock()
			tc.sleepUntil(7 * minute)
		}, "hook failed, sms failed"},
		"ended": {func(tc *testCluster) {
			fail(tc, "hook")
			tc.sleepUntil(minute)
			tc.resolve("a")
			tc.sleepUntil(3 * minute)
		}, "hook failed"},
		"ended after the fallback": {func(tc *testCluster) {
			fail(tc, "hook")
			tc.sleepUntil(7 * minute)
			tc.resolve("a")
			tc.sleepUntil(9 * minute)
		}, "hook failed (reached sms)"},
		"silenced": {func(tc *testCluster) {
			fail(tc, "hook")
			tc.sleepUntil(minute)
			tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Hour))
			tc.sleepUntil(3 * minute)
		}, ""},
		"hanging": {func(tc *testCluster) {
			tc.breakReceiver("hook", 0, minute, succeedsAfter(time.Hour))
			tc.sleepUntil(26 * sec)
		}, "hook hangs"},
		"repaired": {func(tc *testCluster) {
			tc.breakReceiver("hook", 0, minute, failsWith("503"))
			tc.sleepUntil(4 * minute)
		}, ""},
	} {
		for _, hasQuorum := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/quorum=%t", name, hasQuorum), func(t *testing.T) {
				withCluster(t, 1, fallbackConfig, func(tc *testCluster) {
					if !hasQuorum {
						tc.nodes[0].loseQuorum()
					}
					tc.fire("a")
					c.play(tc)
					if got := tc.nodes[0].undelivered(); got != c.want {
						tc.t.Errorf("Undelivered() = %q, want %q", got, c.want)
					}
					tc.sleepUntil(10 * minute) // the hanging send ends
				})
			})
		}
	}
}
