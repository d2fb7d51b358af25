package dispatcher_test

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/event"
	"tocsin/fsm/model"
)

const minute = time.Minute

var whyCases = []whyCase{
	{
		name: "paged", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) { r.fire("DiskFull severity=critical instance=db1"); r.until(10 * minute) },
	},
	{
		name: "a receiver without integrations", ask: []string{`alertname="CertExpires"`},
		happens: func(r *rig) { r.fire("CertExpires severity=info"); r.until(10 * minute) },
	},
	{
		name: "fires for the third time", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			for _, at := range []time.Duration{10 * minute, 30 * minute} {
				r.fire("DiskFull")
				r.until(at)
				r.resolve("DiskFull")
				r.until(at + 10*minute)
			}
			r.fire("DiskFull")
			r.until(50 * minute)
		},
	},
	{
		name: "waits for group_wait", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) { r.fire("DiskFull severity=critical"); r.until(10 * sec) },
	},
	{
		name: "waits for group_interval", ask: []string{`instance="db2"`},
		happens: func(r *rig) {
			r.fire("DiskFull instance=db1")
			r.until(2 * minute)
			r.fire("DiskFull instance=db2")
			r.until(3 * minute)
		},
	},
	{
		name: "silenced", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.silences.put("s1", "DiskFull", r.zero, r.zero.Add(4*time.Hour))
			r.fire("DiskFull severity=critical")
			r.until(10 * minute)
		},
	},
	{
		name: "in a maintenance window", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.silences.put("s1", "DiskFull", r.zero, r.zero.Add(2*time.Hour),
				model.Pair{Name: model.SilenceLength, Value: "2h"}, model.Pair{Name: model.SilenceRepeat, Value: "sat 01:00"},
				model.Pair{Name: model.SilenceSince, Value: "1999-12-01T00:00:00Z"}, model.Pair{Name: model.SilenceZone, Value: "Europe/Berlin"})
			r.fire("DiskFull")
			r.until(10 * minute)
		},
	},
	{
		name: "silenced until resolved", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.silences.put("s1", "DiskFull", r.zero, r.zero.AddDate(0, 0, 7), model.Pair{Name: model.SilenceUntil, Value: model.UntilResolved})
			r.fire("DiskFull")
			r.until(10 * minute)
		},
	},
	{
		name: "silenced after it was notified", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.fire("DiskFull severity=critical")
			r.until(10 * minute)
			r.silences.put("s1", "DiskFull", r.zero.Add(10*minute), r.zero.Add(4*time.Hour))
			r.until(11 * minute)
		},
	},
	{
		name: "the silence expired 4 minutes ago", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.silences.put("s1", "DiskFull", r.zero, r.zero.Add(20*minute))
			r.fire("DiskFull severity=critical")
			r.until(24 * minute)
		},
	},
	{
		name: "inhibited", ask: []string{`alertname="Slow"`},
		happens: func(r *rig) {
			r.fire("NodeDown instance=db1 severity=critical")
			r.fire("Slow instance=db1 severity=warning")
			r.until(10 * minute)
		},
	},
	{
		name: "inhibited by a label that neither has", ask: []string{`alertname="Slow"`},
		happens: func(r *rig) {
			r.fire("ApiDown cluster=eu severity=critical")
			r.fire("Slow cluster=eu severity=warning")
			r.until(10 * minute)
		},
	},
	{
		name: "inhibited, and then silenced", ask: []string{`alertname="Slow"`},
		happens: func(r *rig) {
			r.silences.put("s1", "Slow", r.zero, r.zero.Add(4*time.Hour))
			r.fire("NodeDown instance=db1 severity=critical")
			r.fire("Slow instance=db1 severity=warning")
			r.until(10 * minute)
			r.resolve("NodeDown instance=db1 severity=critical")
			r.until(12 * minute)
		},
	},
	{
		name: "silenced, with a reload", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.silences.put("s1", "DiskFull", r.zero, r.zero.Add(4*time.Hour))
			r.fire("DiskFull severity=critical")
			r.until(10 * minute)
			r.nodes[0].apply(1, whyConf)
			r.until(20 * minute)
		},
	},
	{
		name: "not inhibited any more", ask: []string{`alertname="Slow"`},
		happens: func(r *rig) {
			r.fire("NodeDown instance=db1 severity=critical")
			r.fire("Slow instance=db1 severity=warning")
			r.until(10 * minute)
			r.resolve("NodeDown instance=db1 severity=critical")
			r.until(12 * minute)
		},
	},
	{
		name: "muted until Monday", ask: []string{`alertname="Printer"`},
		happens: func(r *rig) { r.nodes[0].post(72*time.Hour, "Printer team=office"); r.until(10 * minute) },
	},
	{
		name: "outside of office hours", ask: []string{`alertname="Printer"`},
		happens: func(r *rig) { r.nodes[0].post(72*time.Hour, "Printer team=day"); r.until(10 * minute) },
	},
	{
		name: "failed", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.respond = fails("503 Service Unavailable")
			r.fire("DiskFull severity=critical")
			r.until(50 * sec)
		},
	},
	{
		name: "repeated", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.fire("DiskFull team=often")
			r.until(13 * minute)
		},
	},
	{
		name: "somebody is on it", ask: []string{`alertname="DiskFull"`}, acked: "DiskFull team=often",
		happens: func(r *rig) { r.fire("DiskFull team=often"); r.until(13 * minute) },
	},
	{
		name: "repeated for long", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.nodes[0].post(2*time.Hour, "DiskFull team=often")
			r.until(100 * minute)
		},
	},
	{
		name: "resolved", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.fire("DiskFull severity=critical")
			r.until(10 * minute)
			r.resolve("DiskFull severity=critical")
			r.until(20 * minute)
		},
	},
	{
		name: "resolved a moment ago", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.fire("DiskFull severity=critical")
			r.until(11 * minute)
			r.resolve("DiskFull severity=critical")
			r.until(12 * minute)
		},
	},
	{
		name: "send_resolved is false", ask: []string{`alertname="Cart"`},
		happens: func(r *rig) {
			r.fire("Cart team=shop severity=warning")
			r.until(10 * minute)
			r.resolve("Cart team=shop severity=warning")
			r.until(20 * minute)
		},
	},
	{
		name: "too short", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.fire("DiskFull severity=critical")
			r.until(12 * sec)
			r.resolve("DiskFull severity=critical")
			r.until(20 * minute)
		},
	},
	{
		name: "over while it was silenced", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.silences.put("s1", "DiskFull", r.zero, r.zero.Add(4*time.Hour))
			r.fire("DiskFull severity=critical")
			r.until(10 * minute)
			r.resolve("DiskFull severity=critical")
			r.until(20 * minute)
		},
	},
	{
		name: "its Prometheus died", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.nodes[0].post(4*minute, "DiskFull severity=critical")
			r.until(20 * minute)
		},
	},
	{
		name: "over without integrations", ask: []string{`alertname="CertExpires"`},
		happens: func(r *rig) {
			r.fire("CertExpires severity=info")
			r.until(10 * minute)
			r.resolve("CertExpires severity=info")
			r.until(20 * minute)
		},
	},
	{
		name: "fires again", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.fire("DiskFull severity=critical")
			r.until(10 * minute)
			r.resolve("DiskFull severity=critical")
			r.until(20 * minute)
			r.fire("DiskFull severity=critical")
			r.until(30 * minute)
		},
	},
	{
		name: "over before the node was started", ask: []string{`alertname="DiskFull"`, `instance="db1"`},
		happens: func(r *rig) {
			r.fire("DiskFull instance=db1")
			r.until(10 * minute)
			r.resolve("DiskFull instance=db1")
			r.until(20 * minute)
			r.nodes[0].changes = event.NewHistory(r.nodes[0].now, nil)
		},
	},
	{
		name: "never heard of, and nothing comes", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) { r.until(10 * minute) },
	},
	{
		name: "never heard of", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) { r.fire("Slow"); r.until(10 * minute) },
	},
	{
		name: "another label", ask: []string{`alertname="DiskFull"`, `instance="db9"`},
		happens: func(r *rig) { r.fire("DiskFull instance=db1", "DiskFull instance=db2"); r.until(10 * minute) },
	},
	{
		name: "misspelt", ask: []string{`alertname="diskfull"`},
		happens: func(r *rig) { r.fire("DiskFull instance=db1"); r.until(10 * minute) },
	},
	{
		name: "no quorum", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.until(10 * minute)
			partition(3, r.nodes[0])
			r.fire("DiskFull severity=critical")
			r.until(10*minute + 5*sec)
		},
	},
	{
		name: "another node is sending", nodes: 2, ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.respond = sleeps(20 * sec)
			r.nodes[0].ledger.mu.Lock()
			r.nodes[0].ledger.rank = 1
			r.nodes[0].ledger.mu.Unlock()
			r.nodes[1].ledger.mu.Lock()
			r.nodes[1].ledger.rank = 0
			r.nodes[1].ledger.mu.Unlock()
			r.fire("DiskFull severity=critical")
			r.until(32 * sec)
		},
	},
	{
		name: "the receiver hangs", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) { r.respond = sleeps(42 * sec); r.fire("DiskFull"); r.until(69 * sec) },
	},
	{
		name: "the receiver hangs again", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.respond = sleeps(time.Hour)
			r.fire("DiskFull")
			r.until(2 * minute)
			r.breakReceiver("team", 0, time.Hour, sleeps(35*sec))
			r.until(3 * minute)
		},
	},
	{
		name: "the receiver hangs without a quorum", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			partition(3, r.nodes[0])
			r.respond = sleeps(42 * sec)
			r.fire("DiskFull")
			r.until(69 * sec)
		},
	},
	{
		name: "the error changes", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.breakReceiver("team", 0, time.Hour, fails("503"))
			r.fire("DiskFull")
			r.until(40 * sec)
			r.breakReceiver("team", 0, time.Hour, fails("connection refused"))
			r.until(2 * minute)
		},
	},
	{
		name: "received again after a restart", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.fire("DiskFull")
			r.until(38 * sec)
			n := r.nodes[0]
			n.changes = event.NewHistory(n.now, nil)
			n.changes.AddPost("10.1.0.7", &alert.PutResult{Confirmed: slices.Collect(n.store.All())})
			r.until(2 * minute)
		},
	},
	{
		name: "dropped", ask: []string{`alertname="PgDown"`},
		happens: func(r *rig) {
			r.fire("Slow")
			r.nodes[0].losses = []model.Loss{
				{Reason: model.LossRepaired, Count: 1},
				{Reason: model.LossTeamLimit, Count: 2, Last: model.At(r.zero), From: "10.1.0.7", Example: `alert "PgDown" of team db`},
			}
			r.until(minute)
		},
	},
	{
		name: "sent without a quorum", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			partition(3, r.nodes[0])
			r.fire("DiskFull severity=critical")
			r.until(10 * minute)
		},
	},
	{
		name: "two receivers fail", ask: []string{`alertname="Cart"`, `receiver!="x"`},
		happens: func(r *rig) {
			r.respond = fails("invalid routing key")
			r.fire("Cart team=shop severity=critical")
			r.until(40 * sec)
		},
	},
	{
		name: "several routes", ask: []string{`alertname="Cart"`},
		happens: func(r *rig) { r.fire("Cart team=shop severity=critical"); r.until(10 * minute) },
	},
	{
		name: "will be escalated", conf: escalates, ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) { r.fire("DiskFull"); r.until(9 * minute) },
	},
	{
		name: "escalated", conf: escalates, ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) { r.fire("DiskFull"); r.until(40 * minute) },
	},
	{
		name: "acknowledged before the escalation", conf: escalates, acked: "DiskFull", ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) { r.fire("DiskFull"); r.until(9 * minute) },
	},
	{
		name: "will fall back", conf: fallsBack, ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.breakReceiver("hook", 0, time.Hour, fails("503"))
			r.fire("DiskFull")
			r.until(2 * minute)
		},
	},
	{
		name: "fell back", conf: fallsBack, ask: []string{`alertname="DiskFull"`},
		happens: func(r *rig) {
			r.breakReceiver("hook", 0, time.Hour, fails("503"))
			r.fire("DiskFull")
			r.until(8 * minute)
		},
	},
	{
		name: "waits for the limit", conf: limits, ask: []string{`alertname=~"w0011|AlertStorm"`},
		happens: func(r *rig) { r.storm(12); r.until(3 * minute) },
	},
	{
		name: "a heartbeat is lost", conf: extended(prometheusBeat), ask: []string{`alertname="HeartbeatLost"`},
		happens: func(r *rig) { r.beats(2*minute, "Watchdog job=eu"); r.until(10 * minute) },
	},
	{
		name: "many groups", ask: []string{`team="x"`},
		happens: func(r *rig) {
			r.fire("A team=x severity=info", "B team=x severity=warning", "C team=x severity=critical", "D team=x", "E team=x", "F team=x", "G team=x")
			r.until(10 * minute)
		},
	},
}
