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

// A ping is a regular message to an outside monitor, a dead man's switch, which pages somebody when the pings stop. It
// is the repeat of an alert that always fires, so it tests the whole path of a notification.

// gatePing is the filter that holds a ping while something is wrong, so that the monitor raises its alarm.
func (r *recipient) gatePing(s due.Situation, base *model.Entry) due.Situation {
	if p := r.group.ping; p != nil && r.run.pingHoldReason(p) != "" {
		return s.WithoutNewOrRepeated(base)
	}
	return s
}

// ticksPerPing is how often a ping's group ticks per ping interval.
const ticksPerPing = 4

// maxFailingIntervals is for how many ping intervals a receiver in Ping.Delivers may fail before the ping is held.
const maxFailingIntervals = 5

// startPings creates a hidden group for each ping. Its alert is not in the store, so nobody can list or resolve it.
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

// pingHoldReason returns why the ping is held, or "" if it is sent. p.Heard names the heartbeats that must arrive, and
// p.Delivers the receivers whose notifications must get through.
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
			p.Last = model.At(model.MaxTime(p.Last.Time, model.AtMillis(known.Stamp).Time))
			p.Failing = p.Failing || d.sending.Failures(dlv.key).Count > 0
		}
		all = append(all, p)
	}
	return all
}

// allFailingSince returns the monotonic time since which all integrations of the receiver have failed to deliver the
// group's message, or the zero time if one of them is not failing.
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
