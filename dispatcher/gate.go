package dispatcher

import (
	"fmt"
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// situation returns the view as NeedsUpdate wants it for this delivery.
func (d *delivery) situation(v *view, ignoreTimeouts bool, base *model.Entry) Situation {
	s := v.situation(d.integration.SendResolved(), ignoreTimeouts, base)
	s = d.withoutOutdated(v, s, base)
	s = d.gate(v, d.withForwarded(v, s, base), base)
	if ends := d.mutedEnds(s, base); len(ends) > 0 {
		s.Resolved, s.EndedMuted, s.exempt = s.Resolved.Union(ends), s.EndedMuted.Minus(ends), ends
	}
	return s
}

// gate applies the gate of a further receiver or of a ping. A closed gate holds back new
// alerts and repeats. It never holds back the end of an alert that the receiver knows of; only
// keptOpen does.
func (d *delivery) gate(v *view, s Situation, base *model.Entry) Situation {
	if d.group.closer != nil {
		return d.keepIncidentOpen(v, d.gateCloser(v, s, base))
	}
	if d.stage != nil {
		s.Resolved = s.Resolved.Intersect(base.Must.Union(base.Maybe))
	}
	if !d.isGateOpen(v, s.Firing) {
		added := s.Firing.Minus(base.Must)
		s.Firing, s.Muted, s.Acked = s.Firing.Minus(added), s.Muted.Union(added), true
	}
	return d.keepIncidentOpen(v, s)
}

func (d *delivery) isGateOpen(v *view, firing model.AlertSet) bool {
	switch {
	case d.stage != nil:
		at, _ := d.stage.opensAt(v, firing)
		return !at.IsZero() && !at.After(v.tick)
	case d.group.ping != nil:
		return d.run.pingHoldReason(d.group.ping) == ""
	default:
		return true
	}
}

// restrictTo returns n with only the firing and resolved alerts of s.
func (n rechecked) restrictTo(s Situation) rechecked {
	if len(s.Firing)+len(s.Resolved) == len(n.alerts) {
		return n
	}
	n.muted, n.firing, n.resolved = n.muted.Union(n.firing.Minus(s.Firing)), s.Firing, s.Resolved
	n.alerts = slices.DeleteFunc(n.alerts, func(t notify.MessageAlert) bool {
		return !s.Firing.Has(t.Alert.Hash) && !s.Resolved.Has(t.Alert.Hash)
	})
	return n
}

// escalationAnnotation is the annotation that tells a stage's receiver why it is notified.
const escalationAnnotation = "escalation"

// annotate adds escalationAnnotation to the alerts of a message, if the stage is open.
func (s *Stage) annotate(v *view, firing model.AlertSet, alerts []notify.MessageAlert) {
	at, why := s.opensAt(v, firing)
	if at.IsZero() || at.After(v.tick) {
		return
	}
	for i := range alerts {
		a := *alerts[i].Alert
		annotations := a.Annotations.Map()
		annotations[escalationAnnotation] = why.String()
		a.Annotations = alert.NewAnnotations(annotations)
		alerts[i].Alert = &a
	}
}

// pingTicks is how often a ping's group ticks per interval. A ping is the repeat of an alert that
// always fires, so it exercises the whole path of a notification: tick, claim, send and settlement.
const pingTicks = 4

// pingFailures is the number of intervals for which a receiver may be unreachable before pings
// stop.
const pingFailures = 5

// startPings creates a hidden group for each ping. The ping alert is not in the store, so it is not
// listed and cannot be resolved.
func (run *configRun) startPings() {
	now := run.opts.Now()
	a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": model.PingName}))
	a.Annotations = alert.NewAnnotations(map[string]string{"summary": "Tocsin works. Page somebody when these messages stop."})
	a.StartsAt, a.UpdatedAt = alert.Nanos(now), alert.Nanos(now)
	for _, p := range run.setup.Extensions.Pings {
		rt := route.NewDirect(model.PingName, p.Receiver)
		rt.GroupInterval = p.Every / pingTicks
		rt.RepeatInterval = p.Every - rt.GroupInterval
		g := newGroup(run, rt, a.Labels)
		g.ping = &p
		g.insert(alert.NewRecord(a))
		run.pings = append(run.pings, g)
		run.dispatcher.schedule.push(&g.tickSlot, time.Now())
	}
}

// pingHoldReason returns why the ping is suppressed, or "" if it is sent.
func (run *configRun) pingHoldReason(p *config.Ping) string {
	for _, name := range p.Heard {
		if run.dispatcher.heartbeats.Lost(name) {
			return "heartbeat " + name + " is lost"
		}
	}
	if len(p.Delivers) == 0 {
		return ""
	}
	groups := run.listGroups()
	for _, receiver := range p.Delivers {
		if slices.ContainsFunc(groups, func(g *group) bool {
			since := g.unreachedSince(receiver)
			return !since.IsZero() && time.Since(since) >= pingFailures*p.Every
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
		for _, to := range g.direct {
			known := to.knownEntry()
			p.Last, p.Failing = model.At(later(p.Last.Time, model.AtMillis(known.Stamp).Time)), p.Failing || known.Attempt > 0
		}
		all = append(all, p)
	}
	return all
}
