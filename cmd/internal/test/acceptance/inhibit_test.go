//go:build system

package acceptance_test

import (
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

// inhibition is a rule by which a critical alert mutes the warnings of the same service.
const inhibition = `inhibit_rules:
- source_matchers: ['severity="critical"']
  target_matchers: ['severity="warning"']
  equal: [service]
`

func TestInhibiting(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{groupBy: "[]", extraSections: inhibition}))
	target := testkit.A("alertname", "slow", "severity", "warning", "service", "a").From(1)
	other := testkit.A("alertname", "slow", "severity", "warning", "service", "b").From(1)
	source := testkit.A("alertname", "down", "severity", "critical", "service", "a").From(2.3)

	s.Post(1, target, other)
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{target, other}})
	// When the source fires, the target is omitted but not reported as resolved.
	s.Post(2.5, source)
	s.Want(hook, 3, 3+slack, testkit.Notification{Firing: []testkit.Alert{source, other}, Reason: reason(t, "new alerts added")})
	// When the source resolves, the still firing target is included again.
	s.Post(4.3, source.To(4.3))
	s.Want(hook, 5, 5+slack, testkit.Notification{
		Firing: []testkit.Alert{target, other}, Resolved: []testkit.Alert{source.To(4.3)},
		Reason: reason(t, "new alerts added"),
	})
	s.Run(8)
}

func TestAlwaysInhibiting(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{groupBy: "[]", extraSections: inhibition}))
	target := testkit.A("alertname", "slow", "severity", "warning", "service", "a").From(1)
	source := testkit.A("alertname", "down", "severity", "critical", "service", "a").From(1)

	s.Post(1, source)
	s.Post(1.2, target)
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{source}})
	// Both resolve at once. Nothing inhibits the target any more, so both are reported.
	s.Post(3.3, source.To(3.3), target.To(3.3))
	s.Want(hook, 4, 4+slack, testkit.Notification{
		Resolved: []testkit.Alert{source.To(3.3), target.To(3.3)},
		Reason:   reason(t, "all alerts resolved"),
	})
	s.Run(7)
}

func TestEmptyInhibitionRule(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 28, "surviving an empty inhibition rule")
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{groupBy: "[]", extraSections: "inhibit_rules:\n-\n- {}\n"}))
	a, b := testkit.A("alertname", "a").From(1), testkit.A("alertname", "b").From(1)
	// With a rule that matches everything, every alert is both a source and a target. Such alerts
	// do not inhibit one another.
	s.Post(1, a, b)
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{a, b}})
	s.Run(4)
}

func TestSelfInhibition(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	// Alerts that match both the source and the target matchers do not mute one another. An alert
	// that matches only the source matchers mutes them all.
	s := singleNode(t, config(hook, routing{groupBy: "[]", extraSections: `inhibit_rules:
- source_matchers: ['mute=~".+"']
  target_matchers: ['kind="t"']
`}))
	a := testkit.A("alertname", "a", "kind", "t", "mute", "1").From(1)
	b := testkit.A("alertname", "b", "kind", "t", "mute", "1").From(1)
	sourceOnly := testkit.A("alertname", "c", "kind", "s", "mute", "1").From(2.3)
	s.Post(1, a, b)
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{a, b}})
	s.Post(2.5, sourceOnly)
	s.Want(hook, 3, 3+slack, testkit.Notification{Firing: []testkit.Alert{sourceOnly}})
	s.Run(5)
}
