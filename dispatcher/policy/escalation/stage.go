package escalation

import (
	"slices"
	"time"

	"tocsin/dispatcher/config"
)

// Stage is an additional receiver of a group, reached by escalation, as a fallback or as a member of
// a rotation. A stage is open, and gets notifications, while one of its triggers holds.
type Stage struct {
	Receiver string
	Triggers []Trigger
}

// IsFallback reports whether the stage is notified if another receiver fails.
func (s *Stage) IsFallback() bool {
	return slices.ContainsFunc(s.Triggers, func(t Trigger) bool { return t.Fallback })
}

// DependsOnShift reports whether one of the stage's triggers depends on who is on call.
func (s *Stage) DependsOnShift() bool {
	return slices.ContainsFunc(s.Triggers, func(t Trigger) bool { return t.Rotation != "" })
}

// IsMember reports whether the stage, which may be nil, is a member of the route's own rotation.
func (s *Stage) IsMember() bool {
	return s != nil && slices.ContainsFunc(s.Triggers, Trigger.IsFirstLine)
}

// Trigger is a condition for notifying a stage.
type Trigger struct {
	// Fallback selects the condition. If it is true, the trigger holds once messages to an
	// integration of From have been undeliverable for the duration After. If it is false, the
	// trigger holds once the group's escalation timer has run for that duration.
	Fallback bool
	From     string
	After    time.Duration
	// Integrations lists the types of integration that count for a fallback. If it is empty, all
	// of them count.
	Integrations []string
	// If Rotation is set, the trigger holds only while Member is on call for that rotation. The
	// stage is then the member, or one of the member's own escalation steps or fallbacks.
	Rotation, Member string
	// OwnAfter is the part of After that comes from the member's own escalation steps. It counts from
	// the member's first notification in the shift.
	OwnAfter time.Duration
}

// IsFirstLine reports whether the trigger stands for a member of the route's own rotation. Such a
// member is notified at once while on call, which is neither an escalation nor a fallback.
func (t Trigger) IsFirstLine() bool { return !t.Fallback && t.After == 0 }

// isLevel reports whether the trigger stands for an escalation level.
func (t Trigger) isLevel() bool { return !t.Fallback && t.After > 0 }

// Stages returns the stages of a group that is routed to routeReceiver. They are its direct and
// indirect escalation targets, the fallback receivers of routeReceiver and of every stage, and the
// members of those that are rotations. A receiver that is reached in several ways becomes a single
// stage, so that it is notified once.
func Stages(policies map[string]config.Policy, routeReceiver string) []Stage {
	f := stageFinder{policies: policies}
	f.reach(routeReceiver, Trigger{From: routeReceiver})
	// Both loops also visit the paths that they add. Fallbacks come last, because a fallback does not escalate.
	for i := 0; i < len(f.paths); i++ {
		f.followEscalations(f.paths[i])
	}
	for i := 0; i < len(f.paths); i++ {
		f.followFallback(f.paths[i])
	}
	return f.stages[1:] // the first is the route's receiver
}

// stageFinder holds the state of Stages.
type stageFinder struct {
	policies map[string]config.Policy
	stages   []Stage
	paths    []path
}

// path is one way in which a receiver is reached.
type path struct {
	to string
	Trigger
}

// reach adds a trigger to the stage of a receiver, and to those of its members if it is a rotation.
func (f *stageFinder) reach(to string, t Trigger) {
	i := slices.IndexFunc(f.stages, func(s Stage) bool { return s.Receiver == to })
	if i < 0 {
		i = len(f.stages)
		f.stages = append(f.stages, Stage{Receiver: to})
	}
	if !f.stages[i].add(t) {
		return
	}
	f.paths = append(f.paths, path{to, t})
	if r := f.policies[to].Rotation; r != nil {
		for _, member := range r.Members {
			t.Rotation, t.Member = to, member
			f.reach(member, t)
		}
	}
}

// followEscalations reaches the receivers that the end of p escalates to. The delays along a path add up.
func (f *stageFinder) followEscalations(p path) {
	for _, step := range f.policies[p.to].Escalate {
		t := p.Trigger
		t.After += step.After
		if t.Rotation != "" {
			t.OwnAfter += step.After
		}
		f.reach(step.To, t)
	}
}

// followFallback reaches the fallback of the receiver at the end of p, if it has one.
func (f *stageFinder) followFallback(p path) {
	if fallback := f.policies[p.to].Fallback; fallback != nil {
		f.reach(fallback.To, Trigger{
			Fallback: true, From: p.to, After: fallback.After, Integrations: fallback.Integrations,
			Rotation: p.Rotation, Member: p.Member,
		})
	}
}

// add adds a trigger, or replaces one that differs only in being later. It reports whether that
// changed the stage.
func (s *Stage) add(t Trigger) bool {
	i := slices.IndexFunc(s.Triggers, func(o Trigger) bool {
		return o.Fallback == t.Fallback && o.From == t.From && o.Rotation == t.Rotation && o.Member == t.Member
	})
	switch {
	case i < 0:
		s.Triggers = append(s.Triggers, t)
	case t.After < s.Triggers[i].After:
		s.Triggers[i] = t
	default:
		return false
	}
	return true
}

// Escalates reports whether any of the stages is reached by escalation, and not only as a fallback
// or a member.
func Escalates(stages []Stage) bool {
	return slices.ContainsFunc(stages, func(s Stage) bool {
		return slices.ContainsFunc(s.Triggers, Trigger.isLevel)
	})
}
