package dispatcher

import (
	"fmt"
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// gatePing is the filter of a ping. It suppresses the ping while one of its conditions fails.
func (r *recipient) gatePing(s due.Situation, base *model.Entry) due.Situation {
	if p := r.group.ping; p != nil && r.run.pingHoldReason(p) != "" {
		return s.WithoutNewOrRepeated(base)
	}
	return s
}

// ticksPerPing is how often a ping's group ticks per interval. A ping is the repeat of an alert that
// always fires, so it exercises the whole path of a notification: tick, claim, send and settlement.
const ticksPerPing = 4

// maxFailingIntervals is how many ping intervals a receiver in Ping.Delivers may be unreachable for before
// the ping is suppressed.
const maxFailingIntervals = 5

// startPings creates a hidden group for each ping. The ping alert is not in the store, so it is not
// listed and cannot be resolved.
func (run *configRun) startPings() {
	labels := alert.NewLabels(map[string]string{"alertname": model.PingName})
	for _, p := range run.setup.Extensions.Pings {
		rt := route.NewDirect(model.PingName, p.Receiver)
		rt.GroupInterval = p.Every / ticksPerPing
		rt.RepeatInterval = p.Every - rt.GroupInterval
		run.pings = append(run.pings, run.startHiddenGroup(rt, &p, labels, "Tocsin works. Page somebody when these messages stop."))
	}
}

// startHiddenGroup schedules a group with one alert that always fires.
func (run *configRun) startHiddenGroup(rt *route.Route, p *config.Ping, labels alert.Labels, summary string) *group {
	a, now := alert.FromLabels(labels), alert.Nanos(run.opts.Now())
	a.Annotations = alert.NewAnnotations(map[string]string{"summary": summary})
	a.StartsAt, a.UpdatedAt = now, now
	g := newGroup(run, rt, labels)
	g.ping = p
	g.insert(alert.NewRecord(a))
	run.dispatcher.schedule.push(&g.tickSlot, time.Now())
	return g
}

// pingHoldReason returns why the ping is suppressed, or "" if it is sent.
func (run *configRun) pingHoldReason(p *config.Ping) string {
	for _, name := range p.Heard {
		if run.dispatcher.heartbeats.Lost(name) {
			return "heartbeat " + name + " is lost"
		}
		if run.dispatcher.heartbeats.Overdue(name) {
			return "heartbeat " + name + " is overdue"
		}
		if id := run.dispatcher.heartbeats.MutedBy(name); id != "" {
			return "silence " + id + " mutes the alert of heartbeat " + name
		}
	}
	if len(p.Delivers) == 0 {
		return ""
	}
	groups := run.listGroups()
	for _, receiver := range p.Delivers {
		if slices.ContainsFunc(groups, func(g *group) bool {
			since := g.allFailingSince(receiver)
			return !since.IsZero() && time.Since(since) >= maxFailingIntervals*p.Every
		}) {
			return fmt.Sprintf("a notification does not get through to %s", receiver)
		}
	}
	return ""
}

// Pings returns the status of each ping, in the order of the configuration.
func (d *Dispatcher) Pings() []model.Ping {
	run := d.readyRun()
	if run == nil {
		return nil
	}
	var all []model.Ping
	for _, g := range run.pings {
		p := model.Ping{Receiver: g.ping.Receiver, Every: model.Seconds(g.ping.Every.Seconds()), Held: run.pingHoldReason(g.ping)}
		for _, dlv := range g.deliveries {
			known := dlv.knownEntry()
			p.Last, p.Failing = model.At(model.MaxTime(p.Last.Time, model.AtMillis(known.Stamp).Time)), p.Failing || d.sending.Failures(dlv.key).Count > 0
		}
		all = append(all, p)
	}
	return all
}

// allFailingSince returns the monotonic time at which the last of the receiver's integrations
// started failing to deliver the group's message, or the zero time if any of them is not failing.
func (g *group) allFailingSince(receiver string) (since time.Time) {
	for _, d := range g.deliveries {
		if d.key.Receiver != receiver {
			continue
		}
		at := d.failingSince()
		if at.IsZero() {
			return at
		}
		since = model.MaxTime(since, at)
	}
	return since
}
