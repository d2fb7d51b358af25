package dispatcher_test

import (
	"strings"
	"time"
)

// rotationWhyCases returns the cases of TestWhy that have a rotation; see rotationConfig.
func rotationWhyCases() []whyCase {
	const (
		toSecond = "escalate: [{after: 25m, to: second}]"
		toPhones = "ann: {escalate: [{after: 5m, to: ann-phone}]}\n  bob: {escalate: [{after: 5m, to: bob-phone}]}"
	)
	until := func(at time.Duration) func(*testCluster) {
		return func(tc *testCluster) { tc.fire("a"); tc.sleepUntil(at) }
	}
	fails := func(tc *testCluster) { tc.breakReceiver("ann", 0, time.Hour, failsWith("503")); until(minute)(tc) }
	withChannel := strings.Replace(rotationConfig("", ""), "{name: ops}", "{name: ops, webhook_configs: [{url: 'http://localhost/'}]}", 1)
	all := []whyCase{
		{name: "waits for group_wait", conf: rotationConfig("", toPhones), scenario: until(5 * sec)},
		{name: "escalates after a handover", conf: rotationConfig(toSecond, ""), scenario: until(10 * minute)},
		{name: "escalated after a handover", conf: rotationConfig(toSecond, ""), scenario: until(30 * minute)},
		{name: "escalates to the first line itself", conf: rotationConfig("escalate: [{after: 7m, to: ann}]", ""), scenario: until(minute)},
		{name: "escalated to the first line itself", conf: rotationConfig("escalate: [{after: 7m, to: ann}]", ""), scenario: until(10 * minute)},
		{name: "handed over", conf: rotationConfig("", ""), scenario: until(30 * minute)},
		{name: "acknowledged", conf: rotationConfig("", ""), withAcks: func(tc *testCluster, acked *acks) {
			until(5 * minute)(tc)
			acked.set(acked.recordFor(tc, 30*minute, "a"))
		}},
		{name: "the member fails", conf: rotationConfig("fallback: {after: 5m, to: leads}", ""), scenario: fails},
		{name: "with a channel", conf: withChannel, scenario: until(minute)},
		{name: "with a channel, and the member fails", conf: withChannel, scenario: fails},
		{name: "over", conf: rotationConfig("", ""), scenario: func(tc *testCluster) {
			until(30 * minute)(tc)
			tc.resolve("a")
			tc.sleepUntil(40 * minute)
		}},
	}
	for i := range all {
		all[i].name, all[i].matchers = "rotation: "+all[i].name, []string{`alertname="a"`}
	}
	return all
}
