package plan

import (
	"iter"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/fsm/model"
)

// policy describes the group to package escalation as the dispatcher would at its first tick after a
// reload.
func (ev *evaluation) policy(in *Input, g *group) *escalation.Group {
	if g.policy == nil {
		r, now := g.route, escalation.Instant{Mono: in.Now, Wall: in.Now}
		stages, policies := ev.stagesOf(r.Receiver), ev.extensions().Receivers
		g.policy = &escalation.Group{
			Receiver: r.Receiver, GroupWait: r.GroupWait, GroupInterval: r.GroupInterval, Stages: stages,
			Shifts:  escalation.ShiftsOf(policies, r.Receiver, stages, func(name string) rotation.Shift { return ev.shift(in, name) }),
			Rebuilt: true, Tick: now, Now: now, Firing: g.firing, Facts: facts{in, ev, g},
		}
		g.policy.Timer = g.policy.NextTimer(escalation.Timer{})
	}
	return g.policy
}

// stagesOf returns the stages of the groups that are routed to a receiver.
func (ev *evaluation) stagesOf(receiver string) []escalation.Stage {
	stages, ok := ev.stages[receiver]
	if !ok {
		stages = escalation.Stages(ev.extensions().Receivers, receiver)
		ev.stages[receiver] = stages
	}
	return stages
}

// receiversOf yields the group's receiver, with a nil stage, and then those of its stages.
func (ev *evaluation) receiversOf(g *group) iter.Seq2[string, *escalation.Stage] {
	return func(yield func(string, *escalation.Stage) bool) {
		stages, more := ev.stagesOf(g.route.Receiver), yield(g.route.Receiver, nil)
		for i := 0; more && i < len(stages); i++ {
			more = yield(stages[i].Receiver, &stages[i])
		}
	}
}

// facts implements escalation.Facts for a group. A plan knows only the present, so it assumes that no
// acknowledgement or mute has ended since the last notification.
type facts struct {
	in *Input
	ev *evaluation
	g  *group
}

func (f facts) Alert(h model.AlertHash) (escalation.Alert, bool) {
	if !f.g.firing.Has(h) && !f.g.muted.Has(h) {
		return escalation.Alert{}, false
	}
	a := escalation.Alert{StartsAt: alert.Time(f.ev.alerts[h].StartsAt), Muted: f.g.muted.Has(h)}
	if f.IsAcked(h) {
		a.AckEnd = f.in.Now.Add(time.Second) // only whether it lies in the future matters
	}
	return a, true
}

func (f facts) IsAcked(h model.AlertHash) bool { return f.in.Acked(f.ev.alerts[h], f.in.Now) }

func (facts) AckChanged(model.AlertHash, time.Time) bool { return false }

func (facts) WasMuted(model.AlertHash, time.Time) bool { return false }

func (f facts) OldestStart() model.Millis {
	oldest := model.MillisOf(f.in.Now)
	for _, h := range f.g.firing.Union(f.g.muted) {
		oldest = min(oldest, model.MillisOf(alert.Time(f.ev.alerts[h].StartsAt)))
	}
	return oldest
}

func (f facts) Targets() (all []escalation.Target) {
	for to, stage := range f.ev.receiversOf(f.g) {
		for _, i := range f.ev.integrations(to) {
			known, _ := f.ev.knownEntry(f.in, f.g, to, i)
			all = append(all, escalation.Target{Receiver: to, Stage: stage, Known: known})
		}
	}
	return all
}
