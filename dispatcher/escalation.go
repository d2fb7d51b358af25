package dispatcher

import (
	"cmp"
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// Stage is an additional receiver of a group, reached by escalation or as a fallback. A stage is
// open, and gets notifications, while one of its triggers holds.
type Stage struct {
	Receiver string
	Triggers []Trigger
}

// Trigger is a condition for notifying a stage.
type Trigger struct {
	// Fallback selects the condition. If it is true, the trigger holds once messages to From have
	// been undeliverable for the duration After. If it is false, the trigger holds once an alert
	// has stayed unacknowledged for that duration since From was notified.
	Fallback bool
	From     string
	After    time.Duration
}

// String returns the explanation that the stage's receiver gets.
func (t Trigger) String() string {
	return notify.EscalationText(t.escalation())
}

func (t Trigger) escalation() *model.Escalation {
	return &model.Escalation{Fallback: t.Fallback, From: t.From, After: model.Seconds(t.After.Seconds())}
}

// Stages returns the stages of a group that is routed to routeReceiver. They are its direct and
// indirect escalation targets, and the fallback receivers of routeReceiver and of every stage. A
// receiver that is reached in several ways becomes a single stage, so that it is notified once.
func Stages(policies map[string]config.Policy, routeReceiver string) []Stage {
	all := []Stage{{Receiver: routeReceiver, Triggers: []Trigger{{}}}}
	stageOf := func(receiver string) *Stage {
		i := slices.IndexFunc(all, func(s Stage) bool { return s.Receiver == receiver })
		if i < 0 {
			i, all = len(all), append(all, Stage{Receiver: receiver})
		}
		return &all[i]
	}
	for queue := []string{routeReceiver}; len(queue) > 0; queue = queue[1:] {
		reached := stageOf(queue[0]).Triggers[0].After
		for _, step := range policies[queue[0]].Escalate {
			if s := stageOf(step.To); s.Triggers == nil || reached+step.After < s.Triggers[0].After {
				s.Triggers, queue = []Trigger{{From: routeReceiver, After: reached + step.After}}, append(queue, step.To)
			}
		}
	}
	for i := 0; i < len(all); i++ {
		if from := all[i].Receiver; policies[from].Fallback != nil {
			s := stageOf(policies[from].Fallback.To)
			s.Triggers = append(s.Triggers, Trigger{Fallback: true, From: from, After: policies[from].Fallback.After})
		}
	}
	return all[1:]
}

// unacked holds the escalation timers of a group: the monotonic time since which each alert has
// waited for an acknowledgement. The time is zero while the alert's first message waits for a rate
// limit. The map is immutable.
type unacked map[model.AlertHash]time.Time

// anyRunning reports whether the timer of any alert is running.
func (u unacked) anyRunning() bool {
	for _, since := range u {
		if !since.IsZero() {
			return true
		}
	}
	return false
}

// unackedAt returns the escalation timers as of the tick of v. A timer starts at the first tick at
// which the alert is not muted, acknowledged or rate-limited, so it restarts when a silence or an
// acknowledgement ends. Each node keeps its own timers, and initializes them from the ledger.
func (g *group) unackedAt(v *view) unacked {
	if len(g.stages) == 0 {
		return nil
	}
	before, timers := g.unacked.Load(), make(unacked)
	entries, limited := make([]model.Entry, len(g.direct)), len(g.direct) > 0
	for i, d := range g.direct {
		entries[i], limited = d.withInherited(v, g.withoutImported(d.knownEntry())), limited && d.limited.Load()
	}
	for _, h := range v.firing {
		notified := FirstNotified(entries, v.find(h).alert)
		switch {
		case v.isAcked(h), notified.IsZero() && v.kept.Has(h):
		case notified.IsZero() && limited:
			timers[h] = time.Time{}
		case before != nil:
			timers[h] = cmp.Or(g.unackedSince(*before, h), v.tick)
		default:
			timers[h] = v.tick.Add(min(0, cmp.Or(notified, v.now).Sub(v.now)))
		}
	}
	return timers
}

// unackedSince returns the start of an alert's timer according to the previous tick, or the zero
// time. A rate-limited message is sent between two ticks, and the timers of its alerts start then.
func (g *group) unackedSince(before unacked, h model.AlertHash) time.Time {
	since, had := before[h]
	last := g.lastView.Load()
	if !had || last == nil || !since.IsZero() && since.Before(last.tick) {
		return since
	}
	since = last.tick
	for _, d := range g.direct {
		if at := d.limitEnded.Load(); at != nil {
			since = later(since, *at)
		}
	}
	return since
}

// FirstNotified returns the time of the first notification of an alert, given the entries of a
// receiver's integrations. A failed attempt counts as a notification. It returns the zero time if
// there was none.
//
// The ledger records this time only for the first alerts of a group. For an alert that joined
// later, FirstNotified returns the alert's start time, which precedes its first notification.
func FirstNotified(entries []model.Entry, a *alert.Alert) (first time.Time) {
	for i := range entries {
		if e := &entries[i]; e.Must.Has(a.Hash) || e.Attempt > 0 && e.Maybe.Has(a.Hash) {
			first = soonest(first, later(alert.Time(a.StartsAt), model.AtMillis(cmp.Or(e.Opened, e.Stamp)).Time))
		}
	}
	return first
}

// opensAt returns the monotonic time at which the stage opens for the firing alerts, and the
// trigger that opens it. The time is zero if the stage stays closed. opensAt reads the current
// acknowledgements, not those at the tick (I22).
func (s *Stage) opensAt(v *view, firing model.AlertSet) (at time.Time, trigger Trigger) {
	var oldest time.Time
	allAcked := true
	for _, h := range firing {
		if !v.isAcked(h) {
			allAcked, oldest = false, soonest(oldest, v.unacked[h])
		}
	}
	if allAcked {
		return at, trigger
	}
	for _, t := range s.Triggers {
		since := oldest
		if t.Fallback {
			since = v.group.unreachedSince(t.From)
		}
		if due := since.Add(t.After); !since.IsZero() && (at.IsZero() || due.Before(at)) {
			at, trigger = due, t
		}
	}
	return at, trigger
}

// scheduleStages makes the group tick at the moment when its next stage opens.
func (g *group) scheduleStages() {
	v := g.lastView.Load()
	if v == nil || g.run.ctx.Err() != nil {
		return
	}
	var next time.Time
	for i := range g.stages {
		if at, _ := g.stages[i].opensAt(v, v.firing); at.After(v.tick) {
			next = soonest(next, at)
		}
	}
	switch schedule := g.dispatcher.schedule; {
	case next.IsZero():
	case next.After(time.Now()):
		schedule.pushEarlier(&g.stageSlot, next)
	default:
		schedule.advance(&g.tickSlot, next)
	}
}

// gateStage is the filter of a stage. While the stage is closed, it gets no new alerts or repeats.
// Whether open or closed, it gets resolved notifications only for alerts that it knows.
func (d *delivery) gateStage(v *view, s Situation, base *model.Entry) Situation {
	if d.stage == nil {
		return s
	}
	s.Resolved = s.Resolved.Intersect(base.Must.Union(base.Maybe))
	if at, _ := d.stage.opensAt(v, s.Firing); at.IsZero() || at.After(v.tick) {
		return s.withoutNewOrRepeated(base)
	}
	return s
}

// escalationAnnotation is the annotation that tells a stage's receiver why it is notified.
const escalationAnnotation = "escalation"

// annotate adds escalationAnnotation to the alerts of a message, if the stage is open.
func (s *Stage) annotate(v *view, firing model.AlertSet, alerts []notify.MessageAlert) *model.Escalation {
	at, trigger := s.opensAt(v, firing)
	if at.IsZero() || at.After(v.tick) {
		return nil
	}
	for i := range alerts {
		a := *alerts[i].Alert
		annotations := a.Annotations.Map()
		annotations[escalationAnnotation] = trigger.String()
		a.Annotations = alert.NewAnnotations(annotations)
		alerts[i].Alert = &a
	}
	return trigger.escalation()
}
