package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// rotations lists the shifts of each rotation, and counts the notifications of its members. The
// counts come from the deliveries, so they hold even where the shifts are not on record.
func (s *Summary) rotations() (all []apitypes.ReportRotation) {
	counts := make(map[string]map[string]apitypes.ReportMember) // by rotation and member
	for name := range s.Shifts {
		counts[name] = make(map[string]apitypes.ReportMember)
	}
	for _, r := range s.Runs {
		for _, e := range r.Notifications {
			name, member := e.Delivery.Rotation, e.Delivery.Key.Receiver
			if name == "" {
				continue
			}
			if counts[name] == nil {
				counts[name] = make(map[string]apitypes.ReportMember)
			}
			m := counts[name][member]
			m.Name = member
			m.Notifications++
			if s.isNight(e.At) {
				m.AtNight++
			}
			counts[name][member] = m
		}
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		r := apitypes.ReportRotation{Name: name}
		for _, shift := range s.Shifts[name] {
			r.Shifts = append(r.Shifts, apitypes.ReportShift{Member: shift.Member, From: model.At(shift.From), Until: model.At(shift.Until)})
		}
		r.Members = slices.SortedFunc(maps.Values(counts[name]), func(a, b apitypes.ReportMember) int { return strings.Compare(a.Name, b.Name) })
		all = append(all, r)
	}
	return all
}

// ShiftsText names the members of a rotation's last shifts, as in "bob, then ann from Thu 21:00".
// The location of now is the time zone.
func ShiftsText(r *apitypes.Report, shifts []apitypes.ReportShift, now time.Time) string {
	const maxShifts = 8
	var parts []string
	for i := max(0, len(shifts)-maxShifts); i < len(shifts); i++ {
		s := &shifts[i]
		text := s.Member
		if s.From.After(r.Since.Time) {
			text += " from " + DayClock(s.From.Time, now)
		}
		// The end is named only if a gap follows: the rotation was removed, or its next version is not on record.
		isLast := i+1 == len(shifts)
		endsBeforeNext := !isLast && s.Until.Before(shifts[i+1].From.Time)
		endsBeforeReport := isLast && s.Until.Before(r.Until.Time) && s.Until.Before(now.Add(-time.Minute))
		if endsBeforeNext || endsBeforeReport {
			text += " until " + DayClock(s.Until.Time, now)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ", then ")
}

func (m *markdown) rotations(r *apitypes.Report) {
	m.heading("Rotations", len(r.Rotations))
	for _, rot := range r.Rotations {
		m.line("- **%s**: %s.", escape(rot.Name), escape(cmp.Or(ShiftsText(r, rot.Shifts, m.now), "no shifts on record")))
		for _, member := range rot.Members {
			m.line("  - %s: %s, %d at night", escape(member.Name), wording.Count(member.Notifications, "notification"), member.AtNight)
		}
	}
}
