//go:build system

package acceptance_test

import (
	"fmt"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

func TestBatching(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{groupBy: "[]", repeat: "2500ms"}))
	a := func(n string) testkit.Alert { return testkit.A("alertname", "batch", "job", "j", "instance", n) }

	s.Post(1, a("1").From(1))
	s.Post(1.5, a("5"))
	s.Want(hook, 2, 2+slack, testkit.Notification{
		Firing: []testkit.Alert{a("1").From(1), a("5").FromIn(1.5, 2)},
		Key:    "{}:{}", Reason: reason(t, "first notification"),
	})
	// New alerts wait for the group's next flush and arrive in one notification.
	s.Post(3.3, a("3").From(3.1), a("2").From(3.2))
	s.Post(3.5, a("4").From(3))
	all := []testkit.Alert{a("1").From(1), a("2").From(3.2), a("3").From(3.1), a("4").From(3), a("5").FromIn(1.5, 2)}
	s.Want(hook, 4, 4+slack, testkit.Notification{Firing: all, Key: "{}:{}", Reason: reason(t, "new alerts added")})
	s.Want(hook, 7, 7+slack, testkit.Notification{Firing: all, Key: "{}:{}", Reason: reason(t, "repeat interval elapsed")})
	s.Run(9)
}

func TestSeparateGroups(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{
		groupBy: "[alertname, team]",
		route:   "routes:\n- matchers: ['sev=\"low\"']\n  group_by: ['...']\n  continue: true\n- matchers: ['sev=~\"lo.\"']\n  group_wait: 2s\n",
	}))
	x := testkit.A("alertname", "x", "team", "a", "host", "1").From(1)
	y := testkit.A("alertname", "x", "team", "b", "host", "1").From(1)
	z := testkit.A("alertname", "x", "host", "1", "sev", "low").From(1)
	s.Post(1, x, y, z)
	for _, g := range []struct {
		a      testkit.Alert
		labels map[string]string
		key    string
		from   float64
	}{
		{x, group("alertname", "x", "team", "a"), `{}:{alertname="x", team="a"}`, 2},
		{y, group("alertname", "x", "team", "b"), `{}:{alertname="x", team="b"}`, 2},
		{z, z.Labels, `{}/{sev="low"}:{alertname="x", host="1", sev="low"}`, 2},
		{z, group("alertname", "x"), `{}/{sev=~"lo."}:{alertname="x"}`, 3},
	} {
		s.Want(hook, g.from, g.from+slack, testkit.Notification{Firing: []testkit.Alert{g.a}, Group: g.labels, Key: g.key})
	}
	s.Run(5.5)
}

func TestRepeat(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{repeat: "1500ms"}))
	a := testkit.A("alertname", "again", "a", "b").Annotate("summary", "still there").Link("http://prometheus.test/graph").From(1)

	s.Post(1, a)
	notified := testkit.Notification{Firing: []testkit.Alert{a}, Group: group("alertname", "again"), Key: `{}:{alertname="again"}`}
	for i, wantReason := range []string{"first notification", "repeat interval elapsed", "repeat interval elapsed"} {
		notified.Reason = reason(t, wantReason)
		s.Want(hook, float64(2+2*i), float64(2+2*i)+slack, notified)
	}
	s.Post(6.3, a.To(6.3))
	notified.Firing, notified.Resolved, notified.Reason = nil, []testkit.Alert{a.To(6.3)}, reason(t, "all alerts resolved")
	s.Want(hook, 7, 7+slack, notified)
	s.Run(9.7)
}

func TestRetry(t *testing.T) {
	t.Parallel()
	good, bad := testkit.NewSink(t, "good"), testkit.NewSink(t, "bad")
	s := singleNode(t, config(nil, routing{receiver: fmt.Sprintf("webhook_configs:\n- url: %s\n- url: %s\n", good.URL, bad.URL)}))
	a := testkit.A("alertname", "retry").From(1)
	notified := testkit.Notification{Firing: []testkit.Alert{a}, Group: group("alertname", "retry")}

	bad.RespondWith(503)
	s.Post(1, a)
	s.At(4.5, "let the second receiver recover", func() { bad.RespondWith(0) })
	// Integrations are tracked separately, so the healthy one is notified only once.
	s.Want(good, 2, 2+slack, notified)
	s.Want(bad, 4.5, 9, notified)
	s.Run(12)

	tries := bad.Arrivals()
	if len(tries) < 3 {
		t.Errorf("the failing receiver was called %d times in all, want at least 3", len(tries))
	}
	if first := tries[0].At.Sub(s.T0()).Seconds(); first < 2 || first > 2+slack {
		t.Errorf("the failing receiver was first called at %.3f s, want 2 to %v", first, 2+slack)
	}
	if testkit.UnderTest(t).Oracle {
		return
	}
	for _, try := range tries {
		if id := try.Header.Get("Idempotency-Key"); id != tries[0].Header.Get("Idempotency-Key") {
			t.Errorf("a retry has the Idempotency-Key %q, the first try had %q", id, tries[0].Header.Get("Idempotency-Key"))
		}
	}
}

func TestPermanentErrorIsNotRetried(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	hook.RespondWith(400)
	s := singleNode(t, config(hook, routing{interval: "3s"}))
	s.Post(1, testkit.A("alertname", "refused").From(1))
	s.Watch(hook)
	s.Run(4.5)
	const want = 1
	if n := len(hook.Arrivals()); n != want {
		t.Errorf("a receiver that returns 400 was called %d times within its group interval, want %d", n, want)
	}
}

func TestWebhookTimeout(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 28, "the webhook's timeout")
	hook := testkit.NewSink(t, "hook")
	hook.Respond(func(try int, _ *testkit.Message) testkit.SinkResponse {
		if try == 1 {
			return testkit.SinkResponse{Delay: 20 * time.Second}
		}
		return testkit.SinkResponse{}
	})
	s := singleNode(t, config(nil, routing{interval: "10s", receiver: fmt.Sprintf("webhook_configs:\n- url: %s\n  timeout: 1s\n", hook.URL)}))
	a := testkit.A("alertname", "slow").From(1)
	s.Post(1, a)
	s.Want(hook, 3, 5, testkit.Notification{Firing: []testkit.Alert{a}, Group: group("alertname", "slow")})
	s.Run(7)
	if n := len(hook.Arrivals()); n != 2 {
		t.Errorf("the receiver was called %d times, want 2 (a timeout and a retry)", n)
	}
}

func TestResolved(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{global: "resolve_timeout: 2500ms\n"}))
	a := testkit.A("alertname", "silent source", "v", "1")
	g := group("alertname", "silent source")

	// The alert has no end time, so it resolves after resolve_timeout.
	s.Post(1, a.From(0.5))
	s.Want(hook, 1.5, 1.6+slack, testkit.Notification{Firing: []testkit.Alert{a.From(0.5)}, Group: g})
	s.Want(hook, 4, 4+slack, testkit.Notification{
		Resolved: []testkit.Alert{a.From(0.5).ToIn(3.5, 4)}, Group: g,
		Reason: reason(t, "all alerts resolved"),
	})
	s.Run(7)
}

func TestResolvedFilter(t *testing.T) {
	t.Parallel()
	both, firingOnly := testkit.NewSink(t, "both"), testkit.NewSink(t, "firing_only")
	s := singleNode(t, config(nil, routing{receiver: fmt.Sprintf(
		"webhook_configs:\n- url: %s\n  send_resolved: true\n- url: %s\n  send_resolved: false\n", both.URL, firingOnly.URL)}))
	a, b := testkit.A("alertname", "f", "n", "a").From(1), testkit.A("alertname", "f", "n", "b").From(1)
	g := group("alertname", "f")

	s.Post(1, a, b)
	first := testkit.Notification{Firing: []testkit.Alert{a, b}, Group: g, Reason: reason(t, "first notification")}
	s.Want(both, 2, 2+slack, first)
	s.Want(firingOnly, 2, 2+slack, first)
	s.Post(2.5, a.To(2.5))
	s.Want(both, 3, 3+slack, testkit.Notification{
		Firing: []testkit.Alert{b}, Resolved: []testkit.Alert{a.To(2.5)}, Group: g,
		Reason: reason(t, "some alerts resolved"),
	})
	s.Post(4.3, b.To(4.3))
	s.Want(both, 5, 5+slack, testkit.Notification{Resolved: []testkit.Alert{b.To(4.3)}, Group: g, Reason: reason(t, "all alerts resolved")})
	// The group has resolved for both integrations, including the one without send_resolved, so the
	// next notification is a first notification again.
	s.Post(6.3, a.From(6.3))
	again := testkit.Notification{Firing: []testkit.Alert{a.From(6.3)}, Group: g, Reason: reason(t, "first notification")}
	s.Want(both, 7, 7.3+slack, again)
	s.Want(firingOnly, 7, 7.3+slack, again)
	s.Run(9.5)
}
