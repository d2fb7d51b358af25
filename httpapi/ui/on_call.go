package ui

import (
	"fmt"
	"slices"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/dispatcher/service/oncall"
	"tocsin/httpapi/report"
)

// Limits on the rotations above the alerts, and in the History view.
const (
	maxOnCall     = 3
	maxShiftLanes = 8
)

// onCallLine says who is on call now. More counts the rotations that it has no room for.
type onCallLine struct {
	Shifts []onCallShift
	More   int
}

type onCallShift struct {
	Rotation, Member string
	Until            time.Time
}

// onCallLine returns the line above the list, or nil if there are no rotations. It leaves out those
// of other teams.
func (vb *viewBuilder) onCallLine(teams config.Scope) *onCallLine {
	all := slices.DeleteFunc(vb.ui.svc.Rotations.List(), func(r oncall.Rotation) bool { return vb.ui.isOfOtherTeam(teams, r.Name) })
	if len(all) == 0 {
		return nil
	}
	line := &onCallLine{More: max(0, len(all)-maxOnCall)}
	for _, r := range all[:len(all)-line.More] {
		s := rotation.At(r.Config, r.Overrides, vb.now)
		line.Shifts = append(line.Shifts, onCallShift{clip(r.Name), clip(s.Member), s.Until})
	}
	return line
}

// shiftLane is the row of one rotation in the History view. Text says what the bars show.
type shiftLane struct {
	Rotation, Text string
	Bars           []shiftBar
}

// shiftBar is one shift. X and Width are percentages, such as "51.39%". Label is empty if the name
// does not fit, and Minor is set if it fits only on a wide screen.
type shiftBar struct {
	Label, X, Width string
	Minor           bool
}

func shiftLanes(s *report.Summary, p *plot) (lanes []shiftLane) {
	for _, r := range s.Report.Rotations {
		if len(r.Shifts) == 0 || len(lanes) == maxShiftLanes {
			continue
		}
		l := shiftLane{Rotation: clip(r.Name), Text: clip(report.ShiftsText(&s.Report, r.Shifts[len(r.Shifts)-1:], s.Now))}
		for _, shift := range r.Shifts {
			from, to := p.x(shift.From.Time), p.x(shift.Until.Time)
			room := float64(letterWidth * (len(shift.Member) + 2))
			bar := shiftBar{X: fmt.Sprintf("%.2f%%", from), Width: fmt.Sprintf("%.2f%%", to-from), Minor: to-from < room}
			if to-from > room/2 {
				bar.Label = shift.Member
			}
			l.Bars = append(l.Bars, bar)
		}
		lanes = append(lanes, l)
	}
	return lanes
}
