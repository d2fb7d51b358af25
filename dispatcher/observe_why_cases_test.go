package dispatcher_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

const minute = time.Minute

// routeToShop applies version 2 of whyConf, whose default route leads to another receiver.
func (tc *testCluster) routeToShop() {
	tc.ledger.mu.Lock()
	tc.ledger.config = 2
	tc.ledger.mu.Unlock()
	tc.nodes[0].apply(2, strings.Replace(whyConf, "receiver: team", "receiver: shop", 1))
}

// splitAndRollBack fires two alerts of one group. Version 2 routes db2 to another receiver, and version
// 3 undoes that.
func splitAndRollBack(tc *testCluster) {
	apply := func(rev uint64, text string) {
		tc.ledger.mu.Lock()
		tc.ledger.config = rev
		tc.ledger.mu.Unlock()
		tc.nodes[0].apply(rev, text)
	}
	tc.fire("DiskFull instance=db1", "DiskFull instance=db2")
	tc.sleepUntil(10 * minute)
	apply(2, strings.Replace(whyConf, `team="shop"`, `instance="db2"`, 1))
	tc.sleepUntil(20 * minute)
	apply(3, whyConf)
	tc.sleepUntil(30 * minute)
}

// silenceOneOfTwo fires two alerts of one group. db1 is silenced for two hours.
func silenceOneOfTwo(tc *testCluster) {
	tc.silences.putMatcher("s1", model.Matcher{Name: "instance", Value: "db1"}, tc.t0, tc.t0.Add(2*time.Hour))
	tc.fire("DiskFull instance=db1")
	tc.fire("DiskFull instance=db2")
	tc.sleepUntil(10 * sec)
}

var whyCases = []whyCase{
	{
		name: "notified", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) { tc.fire("DiskFull severity=critical instance=db1"); tc.sleepUntil(10 * minute) },
	},
	{
		name: "a receiver without integrations", matchers: []string{`alertname="CertExpires"`},
		scenario: func(tc *testCluster) { tc.fire("CertExpires severity=info"); tc.sleepUntil(10 * minute) },
	},
	{
		name: "fires for the third time", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			for _, at := range []time.Duration{10 * minute, 30 * minute} {
				tc.fire("DiskFull")
				tc.sleepUntil(at)
				tc.resolve("DiskFull")
				tc.sleepUntil(at + 10*minute)
			}
			tc.fire("DiskFull")
			tc.sleepUntil(50 * minute)
		},
	},
	{
		name: "fired again without send_resolved", matchers: []string{`instance="db2"`},
		scenario: func(tc *testCluster) {
			const db2 = "DiskFull team=shop severity=warning instance=db2"
			tc.fire("DiskFull team=shop severity=warning instance=db1", db2)
			tc.sleepUntil(2 * minute)
			tc.resolve(db2)
			tc.sleepUntil(32 * minute)
			tc.fire(db2)
			tc.sleepUntil(40 * minute)
		},
	},
	{
		name: "a team's route without matchers", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) { tc.fire("DiskFull team=shop"); tc.sleepUntil(10 * minute) },
	},
	{
		name: "waits for group_wait", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) { tc.fire("DiskFull severity=critical"); tc.sleepUntil(10 * sec) },
	},
	{
		name: "waits for group_interval", matchers: []string{`instance="db2"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull instance=db1")
			tc.sleepUntil(2 * minute)
			tc.fire("DiskFull instance=db2")
			tc.sleepUntil(3 * minute)
		},
	},
	{
		name: "silenced", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.Add(4*time.Hour))
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(10 * minute)
		},
	},
	{
		name: "silenced in a group that is notified", matchers: []string{`instance="db1"`},
		scenario: silenceOneOfTwo,
	},
	{
		name: "notified beside a silenced alert", matchers: []string{`instance="db2"`},
		scenario: func(tc *testCluster) { silenceOneOfTwo(tc); tc.sleepUntil(10 * minute) },
	},
	{
		name: "one group with two states", matchers: []string{`instance=~"db.*"`},
		scenario: silenceOneOfTwo,
	},
	{
		name: "a further state beyond three groups", matchers: []string{`severity="critical"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.Add(4*time.Hour))
			for _, name := range []string{"A", "B", "C", "D", "DiskFull"} {
				tc.fire(name + " severity=critical")
			}
			tc.sleepUntil(10 * time.Second)
		},
	},
	{
		name: "in a maintenance window", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.Add(2*time.Hour),
				model.Pair{Name: model.SilenceLength, Value: "2h"}, model.Pair{Name: model.SilenceRepeat, Value: "sat 01:00"},
				model.Pair{Name: model.SilenceSince, Value: "1999-12-01T00:00:00Z"}, model.Pair{Name: model.SilenceZone, Value: "Europe/Berlin"})
			tc.fire("DiskFull")
			tc.sleepUntil(10 * minute)
		},
	},
	{
		name: "after a maintenance window", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			rule := []model.Pair{
				{Name: model.SilenceLength, Value: "6m"},
				{Name: model.SilenceRepeat, Value: "sat 00:00"},
				{Name: model.SilenceSince, Value: "1999-12-01T00:00:00Z"},
			}
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.Add(6*minute), rule...)
			tc.fire("DiskFull")
			tc.sleepUntil(6 * minute)
			next := tc.t0.AddDate(0, 0, 7)
			tc.silences.put("s1", "DiskFull", next, next.Add(6*minute), rule...)
			tc.sleepUntil(11 * minute)
		},
	},
	{
		name: "silenced until resolved", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.AddDate(0, 0, 7), model.Pair{Name: model.SilenceUntil, Value: model.UntilResolved})
			tc.fire("DiskFull")
			tc.sleepUntil(10 * minute)
		},
	},
	{
		name: "silenced after it was notified", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(10 * minute)
			tc.silences.put("s1", "DiskFull", tc.t0.Add(10*minute), tc.t0.Add(4*time.Hour))
			tc.sleepUntil(11 * minute)
		},
	},
	{
		name: "the silence expired 4 minutes ago", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.Add(20*minute))
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(24 * minute)
		},
	},
	{
		name: "the silence expired since the last tick", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.Add(21*minute))
			tc.fire("DiskFull")
			tc.sleepUntil(22 * minute)
		},
	},
	{
		name: "resolved between the silence and the next tick", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.Add(21*minute))
			tc.fire("DiskFull")
			tc.sleepUntil(22 * minute)
			tc.resolve("DiskFull")
			tc.sleepUntil(30 * minute)
		},
	},
	{
		name: "silenced again before the next tick", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.Add(21*minute))
			tc.fire("DiskFull")
			tc.sleepUntil(22 * minute)
			tc.silences.put("s2", "DiskFull", time.Now(), tc.t0.Add(time.Hour))
			tc.sleepUntil(30 * minute)
		},
	},
	{
		name: "inhibited", matchers: []string{`alertname="Slow"`},
		scenario: func(tc *testCluster) {
			tc.fire("NodeDown instance=db1 severity=critical")
			tc.fire("Slow instance=db1 severity=warning")
			tc.sleepUntil(10 * minute)
		},
	},
	{
		name: "inhibited through a label that neither alert has", matchers: []string{`alertname="Slow"`},
		scenario: func(tc *testCluster) {
			tc.fire("ApiDown cluster=eu severity=critical")
			tc.fire("Slow cluster=eu severity=warning")
			tc.sleepUntil(10 * minute)
		},
	},
	{
		name: "inhibited, and then silenced", matchers: []string{`alertname="Slow"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "Slow", tc.t0, tc.t0.Add(4*time.Hour))
			tc.fire("NodeDown instance=db1 severity=critical")
			tc.fire("Slow instance=db1 severity=warning")
			tc.sleepUntil(10 * minute)
			tc.resolve("NodeDown instance=db1 severity=critical")
			tc.sleepUntil(12 * minute)
		},
	},
	{
		name: "silenced, with a reload", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.Add(4*time.Hour))
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(10 * minute)
			tc.nodes[0].apply(1, whyConf)
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "not inhibited any more", matchers: []string{`alertname="Slow"`},
		scenario: func(tc *testCluster) {
			tc.fire("NodeDown instance=db1 severity=critical")
			tc.fire("Slow instance=db1 severity=warning")
			tc.sleepUntil(10 * minute)
			tc.resolve("NodeDown instance=db1 severity=critical")
			tc.sleepUntil(12 * minute)
		},
	},
	{
		name: "muted until Monday", matchers: []string{`alertname="Printer"`},
		scenario: func(tc *testCluster) {
			tc.nodes[0].post(72*time.Hour, "Printer team=office")
			tc.sleepUntil(10 * minute)
		},
	},
	{
		name: "outside of office hours", matchers: []string{`alertname="Printer"`},
		scenario: func(tc *testCluster) { tc.nodes[0].post(72*time.Hour, "Printer team=day"); tc.sleepUntil(10 * minute) },
	},
	{
		name: "failed", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.respond = failsWith("503 Service Unavailable")
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(50 * sec)
		},
	},
	{
		name: "repeated", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull team=often")
			tc.sleepUntil(13 * minute)
		},
	},
	{
		name: "acknowledged", matchers: []string{`alertname="DiskFull"`}, acked: "DiskFull team=often",
		scenario: func(tc *testCluster) { tc.fire("DiskFull team=often"); tc.sleepUntil(13 * minute) },
	},
	{
		name: "repeated many times", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.nodes[0].post(2*time.Hour, "DiskFull team=often")
			tc.sleepUntil(100 * minute)
		},
	},
	{
		name: "resolved", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(10 * minute)
			tc.resolve("DiskFull severity=critical")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "resolved a moment ago", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(11 * minute)
			tc.resolve("DiskFull severity=critical")
			tc.sleepUntil(12 * minute)
		},
	},
	{
		name: "send_resolved is false", matchers: []string{`alertname="Cart"`},
		scenario: func(tc *testCluster) {
			tc.fire("Cart team=shop severity=warning")
			tc.sleepUntil(10 * minute)
			tc.resolve("Cart team=shop severity=warning")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "resolved within group_wait", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(12 * sec)
			tc.resolve("DiskFull severity=critical")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "fired between two flushes, without send_resolved", matchers: []string{`instance="db2"`},
		scenario: func(tc *testCluster) {
			tc.fire("Cart team=shop severity=warning instance=db1")
			tc.sleepUntil(minute)
			tc.fire("Cart team=shop severity=warning instance=db2")
			tc.sleepUntil(3 * minute)
			tc.resolve("Cart team=shop severity=warning instance=db2")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "fired and ended again, without send_resolved", matchers: []string{`instance="db2"`},
		scenario: func(tc *testCluster) {
			const flapping = "Cart team=shop severity=warning instance=db2"
			tc.fire("Cart team=shop severity=warning instance=db1", flapping)
			tc.sleepUntil(10 * minute)
			tc.resolve(flapping)
			tc.sleepUntil(20 * minute)
			tc.fire(flapping)
			tc.sleepUntil(40 * minute)
			tc.resolve(flapping)
			tc.sleepUntil(50 * minute)
		},
	},
	{
		name: "resolved while silenced", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "DiskFull", tc.t0, tc.t0.Add(4*time.Hour))
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(10 * minute)
			tc.resolve("DiskFull severity=critical")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "timed out", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.nodes[0].post(4*minute, "DiskFull severity=critical")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "resolved without integrations", matchers: []string{`alertname="CertExpires"`},
		scenario: func(tc *testCluster) {
			tc.fire("CertExpires severity=info")
			tc.sleepUntil(10 * minute)
			tc.resolve("CertExpires severity=info")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "fires again", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(10 * minute)
			tc.resolve("DiskFull severity=critical")
			tc.sleepUntil(20 * minute)
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(30 * minute)
		},
	},
	{
		name: "resolved before the node started", matchers: []string{`alertname="DiskFull"`, `instance="db1"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull instance=db1")
			tc.sleepUntil(10 * minute)
			tc.resolve("DiskFull instance=db1")
			tc.sleepUntil(20 * minute)
			tc.nodes[0].changes = statelog.New(tc.nodes[0].now, nil)
		},
	},
	{
		name: "resolved before the node started, and not on record", matchers: []string{`alertname="w"`, `instance="db99"`},
		scenario: func(tc *testCluster) {
			var specs []string
			for i := range 40 {
				specs = append(specs, fmt.Sprintf("w instance=db%d", i))
			}
			tc.fire(specs...)
			tc.sleepUntil(10 * minute)
			tc.resolve(specs...)
			tc.sleepUntil(20 * minute)
			tc.nodes[0].changes = statelog.New(tc.nodes[0].now, nil)
		},
	},
	{
		name: "silenced and resolved before the node started", matchers: []string{`instance="db1"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull instance=db1")
			tc.sleepUntil(2 * minute)
			tc.silences.put("s1", "DiskFull", tc.t0.Add(2*minute), tc.t0.Add(4*time.Hour))
			tc.sleepUntil(10 * minute)
			tc.resolve("DiskFull instance=db1")
			tc.sleepUntil(20 * minute)
			tc.nodes[0].changes = statelog.New(tc.nodes[0].now, nil)
		},
	},
	{
		name: "joined its group later, and resolved before the node started", matchers: []string{`instance="db2"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull instance=db1")
			tc.sleepUntil(2 * minute)
			tc.fire("DiskFull instance=db2")
			tc.sleepUntil(10 * minute)
			tc.resolve("DiskFull instance=db1", "DiskFull instance=db2")
			tc.sleepUntil(20 * minute)
			tc.nodes[0].changes = statelog.New(tc.nodes[0].now, nil)
		},
	},
	{
		name: "silenced just before it resolved", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull")
			tc.sleepUntil(2 * minute)
			tc.silences.put("s1", "DiskFull", tc.t0.Add(2*minute), tc.t0.Add(4*time.Hour))
			tc.sleepUntil(3*minute + time.Microsecond) // the state has only milliseconds
			tc.resolve("DiskFull")
			tc.sleepUntil(4 * minute)
		},
	},
	{
		name: "resolved, and the partner may have notified", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.nodes[0].partner = &model.PartnerStatus{Name: "west"}
			tc.fire("DiskFull")
			tc.sleepUntil(12 * sec)
			tc.resolve("DiskFull")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "resolved while its group still fires", matchers: []string{`instance="db1"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull instance=db1 team=often", "DiskFull instance=db2 team=often")
			tc.sleepUntil(2 * minute)
			tc.resolve("DiskFull instance=db1 team=often")
			tc.sleepUntil(30 * minute)
		},
	},
	{
		name: "the route changes after the end", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull")
			tc.sleepUntil(10 * minute)
			tc.resolve("DiskFull")
			tc.sleepUntil(20 * minute)
			tc.routeToShop()
			tc.sleepUntil(30 * minute)
		},
	},
	{
		name: "the route changes while it fires", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull")
			tc.sleepUntil(10 * minute)
			tc.routeToShop()
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "the route changes before the end", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull")
			tc.sleepUntil(10 * minute)
			tc.routeToShop()
			tc.sleepUntil(20 * minute)
			tc.resolve("DiskFull")
			tc.sleepUntil(30 * minute)
		},
	},
	{name: "an edit moves it, and is undone", matchers: []string{`instance="db2"`}, scenario: splitAndRollBack},
	{name: "an edit moves another alert of its group", matchers: []string{`instance="db1"`}, scenario: splitAndRollBack},
	{
		name: "ended between two retries", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.breakReceiver("team", 0, 3*minute, failsWith("503"))
			tc.fire("DiskFull")
			tc.sleepUntil(2 * minute)
			tc.resolve("DiskFull")
			tc.sleepUntil(150 * sec)
		},
	},
	{
		name: "notified after its end", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.breakReceiver("team", 0, 3*minute, failsWith("503"))
			tc.fire("DiskFull")
			tc.sleepUntil(2 * minute)
			tc.resolve("DiskFull")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "retried after its end", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.breakReceiver("team", 0, 18*minute, failsWith("503"))
			tc.fire("DiskFull")
			tc.sleepUntil(2 * minute)
			tc.resolve("DiskFull")
			tc.sleepUntil(7 * minute)
		},
	},
	{
		name: "only the resolved notification arrives", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.breakReceiver("team", 0, 18*minute, failsWith("503"))
			tc.fire("DiskFull")
			tc.sleepUntil(2 * minute)
			tc.resolve("DiskFull")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "escalated, acknowledged and resolved", conf: escalationConfig, matchers: []string{`alertname="DiskFull"`},
		withAcks: func(tc *testCluster, k *acks) {
			tc.fire("DiskFull")
			tc.sleepUntil(17 * minute)
			k.set(k.recordFor(tc, 5*minute, "DiskFull"))
			tc.sleepUntil(25 * minute)
			tc.resolve("DiskFull")
			tc.sleepUntil(40 * minute)
		},
	},
	{
		name: "acknowledged, resolved by hand and back", conf: escalationConfig, matchers: []string{`alertname="DiskFull"`},
		withAcks: func(tc *testCluster, k *acks) {
			tc.fire("DiskFull")
			tc.sleepUntil(minute)
			k.set(k.recordFor(tc, time.Hour, "DiskFull"))
			tc.sleepUntil(3 * minute)
			tc.resolve("DiskFull")
			tc.sleepUntil(7 * minute)
			tc.fireAgain("DiskFull")
			tc.sleepUntil(10 * minute)
		},
	},
	{
		name: "acknowledged and resolved within group_wait", matchers: []string{`alertname="DiskFull"`},
		withAcks: func(tc *testCluster, k *acks) {
			tc.fire("DiskFull")
			tc.sleepUntil(5 * sec)
			k.set(k.recordFor(tc, time.Hour, "DiskFull"))
			tc.sleepUntil(12 * sec)
			tc.resolve("DiskFull")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "resolved while silenced, in a group that was notified", matchers: []string{`alertname="b"`}, conf: simpleConfig("10s", "1m", "5m"),
		scenario: func(tc *testCluster) {
			tc.silences.put("s1", "b", tc.t0, tc.t0.Add(4*time.Hour))
			tc.fire("a", "b")
			tc.sleepUntil(7 * minute)
			tc.resolve("a", "b")
			tc.sleepUntil(20 * minute)
		},
	},
	{
		name: "a repeat fails", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.breakReceiver("team", minute, time.Hour, failsWith("503"))
			tc.fire("DiskFull team=often")
			tc.sleepUntil(11 * minute)
		},
	},
	{
		name: "forwarded", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull")
			n := tc.nodes[0]
			n.changes = statelog.New(n.now, nil)
			n.changes.AddPost(statelog.Forwarder("eu", "10.1.0.7"), &alert.PutResult{Confirmed: slices.Collect(n.store.All())})
			tc.sleepUntil(2 * minute)
		},
	},
	{
		name: "unknown alert, and no alerts arrive", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) { tc.sleepUntil(10 * minute) },
	},
	{
		name: "unknown alert", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) { tc.fire("Slow"); tc.sleepUntil(10 * minute) },
	},
	{
		name: "one label differs", matchers: []string{`alertname="DiskFull"`, `instance="db9"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull instance=db1", "DiskFull instance=db2")
			tc.sleepUntil(10 * minute)
		},
	},
	{
		name: "misspelled name", matchers: []string{`alertname="diskfull"`},
		scenario: func(tc *testCluster) { tc.fire("DiskFull instance=db1"); tc.sleepUntil(10 * minute) },
	},
	{
		name: "a host instead of a name", matchers: []string{`alertname="db1"`},
		scenario: func(tc *testCluster) { tc.fire("DiskFull instance=db1"); tc.sleepUntil(10 * minute) },
	},
	{
		name: "a value that needs quotes instead of a name", matchers: []string{`alertname="a,b"`},
		scenario: func(tc *testCluster) { tc.fire("DiskFull pool.name=a,b"); tc.sleepUntil(10 * minute) },
	},
	{
		name: "no quorum", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.sleepUntil(10 * minute)
			partition(3, tc.nodes[0])
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(10*minute + 5*sec)
		},
	},
	{
		name: "another node is sending", nodes: 2, matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.respond = succeedsAfter(20 * sec)
			tc.nodes[0].ledger.mu.Lock()
			tc.nodes[0].ledger.rank = 1
			tc.nodes[0].ledger.mu.Unlock()
			tc.nodes[1].ledger.mu.Lock()
			tc.nodes[1].ledger.rank = 0
			tc.nodes[1].ledger.mu.Unlock()
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(32 * sec)
		},
	},
	{
		name: "the receiver hangs", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.respond = succeedsAfter(42 * sec)
			tc.fire("DiskFull")
			tc.sleepUntil(69 * sec)
		},
	},
	{
		name: "the receiver hangs again", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.respond = succeedsAfter(time.Hour)
			tc.fire("DiskFull")
			tc.sleepUntil(minute)
			tc.breakReceiver("team", 0, time.Hour, succeedsAfter(35*sec))
			tc.sleepUntil(115 * sec)
		},
	},
	{
		name: "the receiver hangs without a quorum", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			partition(3, tc.nodes[0])
			tc.respond = succeedsAfter(42 * sec)
			tc.fire("DiskFull")
			tc.sleepUntil(69 * sec)
		},
	},
	{
		name: "the error changes", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.breakReceiver("team", 0, time.Hour, failsWith("503"))
			tc.fire("DiskFull")
			tc.sleepUntil(40 * sec)
			tc.breakReceiver("team", 0, time.Hour, failsWith("connection refused"))
			tc.sleepUntil(2 * minute)
		},
	},
	{
		name: "received again after a restart", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull")
			tc.sleepUntil(38 * sec)
			n := tc.nodes[0]
			n.changes = statelog.New(n.now, nil)
			n.changes.AddPost("10.1.0.7", &alert.PutResult{Confirmed: slices.Collect(n.store.All())})
			tc.sleepUntil(2 * minute)
		},
	},
	{
		name: "dropped", matchers: []string{`alertname="PgDown"`},
		scenario: func(tc *testCluster) {
			tc.fire("Slow")
			tc.nodes[0].losses = []model.Loss{
				{Reason: model.LossRepaired, Count: 1},
				{Reason: model.LossTeamLimit, Count: 2, Last: model.At(tc.t0), From: "10.1.0.7", Example: `alert "PgDown" of team db`},
			}
			tc.sleepUntil(minute)
		},
	},
	{
		name: "rejected last night", matchers: []string{`alertname="PgDown"`},
		scenario: func(tc *testCluster) {
			tc.nodes[0].refusedAt = tc.t0.Add(-8 * time.Hour)
		},
	},
	{
		name: "rejected two days ago", matchers: []string{`alertname="PgDown"`},
		scenario: func(tc *testCluster) {
			tc.nodes[0].refusedAt = tc.t0.Add(-48 * time.Hour)
		},
	},
	{
		name: "sent without a quorum", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			partition(3, tc.nodes[0])
			tc.fire("DiskFull severity=critical")
			tc.sleepUntil(10 * minute)
		},
	},
	{
		name: "two receivers fail", matchers: []string{`alertname="Cart"`, `receiver!="x"`},
		scenario: func(tc *testCluster) {
			tc.respond = failsWith("invalid routing key")
			tc.fire("Cart team=shop severity=critical")
			tc.sleepUntil(40 * sec)
		},
	},
	{
		name: "several routes", matchers: []string{`alertname="Cart"`},
		scenario: func(tc *testCluster) { tc.fire("Cart team=shop severity=critical"); tc.sleepUntil(10 * minute) },
	},
	{
		name: "will be escalated", conf: escalationConfig, matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) { tc.fire("DiskFull"); tc.sleepUntil(9 * minute) },
	},
	{
		name: "escalated", conf: escalationConfig, matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) { tc.fire("DiskFull"); tc.sleepUntil(40 * minute) },
	},
	{
		name: "acknowledged before the escalation", conf: escalationConfig, acked: "DiskFull", matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) { tc.fire("DiskFull"); tc.sleepUntil(9 * minute) },
	},
	{
		name: "will be escalated again after a silence", conf: escalationConfig, matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.fire("DiskFull")
			tc.silences.put("s1", "DiskFull", tc.t0.Add(20*minute), tc.t0.Add(time.Hour))
			tc.sleepUntil(25 * minute)
		},
	},
	{
		name: "will fall back", conf: fallbackConfig, matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.breakReceiver("hook", 0, time.Hour, failsWith("503"))
			tc.fire("DiskFull")
			tc.sleepUntil(2 * minute)
		},
	},
	{
		name: "fell back", conf: fallbackConfig, matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.breakReceiver("hook", 0, time.Hour, failsWith("503"))
			tc.fire("DiskFull")
			tc.sleepUntil(8 * minute)
		},
	},
	{
		name: "escalated while its receiver fails", conf: escalationConfig, matchers: []string{`alertname="DiskFull"`},
		scenario: func(tc *testCluster) {
			tc.breakReceiver("hook", 0, time.Hour, failsWith("503"))
			tc.fire("DiskFull")
			tc.sleepUntil(33 * minute)
		},
	},
	{
		name: "waits for the limit", conf: limitConfig, matchers: []string{`alertname=~"w0011|AlertStorm"`},
		scenario: func(tc *testCluster) { tc.postStorm(12); tc.sleepUntil(3 * minute) },
	},
	{
		name: "a heartbeat is lost", conf: withTocsinYAML(prometheusBeat), matchers: []string{`alertname="HeartbeatLost"`},
		scenario: func(tc *testCluster) { tc.postBeats(2*minute, "Watchdog job=eu"); tc.sleepUntil(10 * minute) },
	},
	{
		name: "many groups", matchers: []string{`team="x"`},
		scenario: func(tc *testCluster) {
			tc.fire("A team=x severity=info", "B team=x severity=warning", "C team=x severity=critical", "D team=x", "E team=x", "F team=x", "G team=x")
			tc.sleepUntil(10 * minute)
		},
	},
}
