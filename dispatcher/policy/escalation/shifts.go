package escalation

import (
	"slices"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/fsm/model"
)

// Shifts holds the current shift of each rotation that a group reaches.
type Shifts map[string]rotation.Shift

// ShiftsOf returns the shifts for a group with the given stages, or nil if it reaches no rotation.
// current returns the current shift of a rotation by its schedule and overrides.
func ShiftsOf(
	policies map[string]config.Policy, routeReceiver string, stages []Stage, current func(name string) rotation.Shift,
) (shifts Shifts) {
	for i := range stages {
		for _, t := range stages[i].Triggers {
			if _, known := shifts[t.Rotation]; t.Rotation == "" || known {
				continue
			}
			if shifts == nil {
				shifts = make(Shifts)
			}
			shifts[t.Rotation] = ShiftFor(policies, routeReceiver, t.Rotation, current)
		}
	}
	return shifts
}

// ShiftFor returns the shift of the named rotation for a group that is routed to routeReceiver. If the same person is
// on call for both, the next member takes the shift, so that a second person is notified. A member whose shift that
// person has taken by an override is probably away, and so comes last.
func ShiftFor(policies map[string]config.Policy, routeReceiver, name string, current func(name string) rotation.Shift) rotation.Shift {
	s := current(name)
	if name == routeReceiver || policies[routeReceiver].Rotation == nil {
		return s
	}
	first := current(routeReceiver)
	if s.Member != first.Member {
		return s
	}
	members := policies[name].Rotation.Members
	i := slices.Index(members, s.Member)
	others := slices.DeleteFunc(slices.Concat(members[i+1:], members[:i]), func(m string) bool { return m == s.Member })
	if len(others) == 0 {
		return s
	}
	next := max(0, slices.IndexFunc(others, func(m string) bool { return m != first.Absent }))
	return rotation.Shift{Member: others[next], From: model.MaxTime(s.From, first.From), Until: model.Sooner(s.Until, first.Until)}
}

// NextHandover returns the wall-clock time at which the first shift ends, or the zero time.
func (shifts Shifts) NextHandover() (next time.Time) {
	for _, s := range shifts {
		next = model.Sooner(next, s.Until)
	}
	return next
}

// IsFirstLine reports whether s is the route's receiver, which is nil, or its member on call.
func (shifts Shifts) IsFirstLine(s *Stage) bool {
	return s == nil || slices.ContainsFunc(s.Triggers, func(t Trigger) bool { return t.IsFirstLine() && shifts.applies(t) })
}

// applies reports whether a trigger can hold, given who is on call.
func (shifts Shifts) applies(t Trigger) bool {
	return t.Rotation == "" || shifts[t.Rotation].Member == t.Member
}

// start returns the start of the shift that a trigger depends on, or 0 if there is none.
func (shifts Shifts) start(t *Trigger) model.Millis {
	if t.Rotation == "" {
		return 0
	}
	return model.MillisOf(shifts[t.Rotation].From)
}

// onCallFor returns a rotation for which the stage's receiver is on call, preferably the route's
// own. It returns "" if there is none.
func (shifts Shifts) onCallFor(s *Stage) (name string) {
	for _, t := range s.Triggers {
		onCall := t.Member == s.Receiver && shifts.applies(t)
		if onCall && (name == "" || t.IsFirstLine()) {
			name = t.Rotation
		}
	}
	return name
}

// hasHandedOver reports whether the stage's receiver is no longer responsible for the group, as after a shift. If that
// member is now on call for an escalation level, this lasts until the group escalates. An edit may have removed the
// member from the route's rotation.
func (shifts Shifts) hasHandedOver(s *Stage, known *model.Entry) bool {
	offCall := !slices.ContainsFunc(s.Triggers, shifts.applies)
	awaitsEscalation := s.DependsOnShift() && !shifts.IsFirstLine(s) && escalatedAt(known) == 0
	return offCall || awaitsEscalation
}

// TakesOver reports whether s is a member on call who has not been notified in this shift, of a
// group that was notified to another member.
func (g *Group) TakesOver(s *Stage, known *model.Entry) bool {
	if s == nil || notifiedInShift(known, model.MillisOf(g.Shifts[g.Receiver].From)) != 0 {
		return false
	}
	return slices.ContainsFunc(g.targets(), func(other Target) bool {
		return other.Stage != s && other.Stage.IsMember() && g.concerns(&other.Known)
	})
}

// concerns reports whether e records a notification, or an attempt, about the group's alerts. The
// entry of a member who is off call can be left over from an earlier incident.
func (g *Group) concerns(e *model.Entry) bool {
	return max(firstFailure(e), e.TimerStart) >= g.Facts.OldestStart() || slices.ContainsFunc(e.Must, g.has)
}

// ownStepsStart returns the monotonic time from which a member's personal escalation steps count: the first attempt to
// notify the member in this shift. Until that attempt, it is the tick.
func (g *Group) ownStepsStart(trigger *Trigger) time.Time {
	start, from := g.Tick.Mono, g.Shifts.start(trigger)
	for _, to := range g.targetsOf(trigger.Member) {
		switch at := g.notifiedInStreak(&to.Known, from); {
		case g.isAhead(at): // a wrong clock must not delay a step
			return g.Timer.levelsStart()
		case at != 0:
			start = model.Sooner(start, g.Timer.start.Add(at.Time().Sub(g.Timer.since.Time())))
		case !to.FailingSince.IsZero():
			start = model.Sooner(start, model.MaxTime(to.FailingSince, g.monotonic(from)))
		}
	}
	return start
}
