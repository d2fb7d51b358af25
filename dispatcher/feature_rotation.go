package dispatcher

import (
	"maps"
	"time"

	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/fsm/model"
)

// shiftAt returns the shift of a rotation that contains the given time.
func (run *configRun) shiftAt(name string, at time.Time) rotation.Shift {
	return rotation.At(run.setup.Extensions.Receivers[name].Rotation, run.opts.Overrides.Of(name), at)
}

// shiftsAt returns who is on call in each rotation that the group can notify, or nil if there is none.
func (g *group) shiftsAt(at time.Time) escalation.Shifts {
	return escalation.ShiftsOf(g.run.setup.Extensions.Receivers, g.route.Receiver, g.stages, func(name string) rotation.Shift {
		s := g.run.shiftAt(name, at)
		s.From = model.MaxTime(s.From, g.run.reassignedAt[name])
		return s
	})
}

// reassignments returns, for each rotation, when an edit of the configuration last put another member on call. old is
// the previous configuration. By the edited schedule, the shift may have begun long ago. It must count from the edit
// instead, so that its member is notified even of alerts that they got in an earlier shift.
func (run *configRun) reassignments(old *configRun) map[string]time.Time {
	all, edited := make(map[string]time.Time), run.setup.EditedAt.Time()
	for name, p := range run.setup.Extensions.Receivers {
		switch {
		case p.Rotation == nil:
		case old.setup.Extensions.Receivers[name].Rotation == nil:
			if run.setup.Rev == old.setup.Rev+1 { // a node that catches up cannot tell which edit added it
				all[name] = edited
			}
		case run.shiftAt(name, edited).Member != old.shiftAt(name, edited).Member:
			all[name] = edited
		default:
			all[name] = old.reassignedAt[name]
		}
	}
	return all
}

// OverridesChanged flushes the groups whose current shift an override has changed. It does not block.
func (d *Dispatcher) OverridesChanged() { d.schedule.pushEarlier(&d.overrideSlot, time.Now()) }

func (d *Dispatcher) onOverridesChanged() {
	run := d.current.Load()
	if run == nil || !run.hasRotation {
		return
	}
	for _, g := range run.listGroups() {
		if v := g.lastView.Load(); v != nil && v.hasOutdatedShift() {
			d.schedule.advance(&g.tickSlot, time.Now())
		}
	}
}

// hasOutdatedShift reports whether one of the view's shifts has ended or changed.
func (v *view) hasOutdatedShift() bool {
	return len(v.shifts) > 0 && !maps.EqualFunc(v.shifts, v.group.shiftsAt(v.group.opts.Now()), func(was, is rotation.Shift) bool {
		return was.Member == is.Member && was.Until.Equal(is.Until)
	})
}
