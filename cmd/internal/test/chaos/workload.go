//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// Workload defines when each alert fires, in seconds from the start of a run. It is immutable.
type Workload struct {
	Alerts []AlertTimeline
	// Length is when the run ends.
	Length float64
	Timing Timing
	// Outage, if set, is when the receiver fails. It extends the deadlines of the firings around it.
	Outage Span
}

// AlertTimeline defines when one alert fires.
type AlertTimeline struct {
	Group, Instance string
	// Source is the index of the source that posts the alert.
	Source int
	// Firing holds sorted, disjoint spans.
	Firing []Span
	// Optional is set if the alert need not be notified.
	Optional bool
	// FiringOnly routes the alert to a receiver without send_resolved.
	FiringOnly bool
}

// Span is the half-open interval [From, To).
type Span struct{ From, To float64 }

// forever is the end of the span of an alert that fires until the end of the run.
var forever = math.Inf(1)

// Plan sets the timing of a standard workload.
type Plan struct {
	// Timing defaults to shortTiming.
	Timing Timing
	// From and To are the times at which the fault starts and ends.
	From, To float64
	// Length is when the run ends. The default is nearly two group intervals after To.
	Length float64
	// Shift is added to the start times of the groups that begin during the fault.
	Shift float64
}

// The numbers of groups in a standard workload.
const (
	steadyGroups    = 10 // fire from the start to the end
	endingGroups    = 10 // fire from the start, and resolve during the fault
	beginningGroups = 10 // begin during the fault
	allGroups       = steadyGroups + endingGroups + beginningGroups
)

// Workload returns the standard workload of thirty groups. Every third group has two alerts instead
// of one. Those that are among the steady groups gain a third alert during the fault.
func (p Plan) Workload() Workload {
	s := Workload{Length: p.Length, Timing: cmp.Or(p.Timing, shortTiming)}
	if s.Length == 0 {
		s.Length = p.To + 2*s.Timing.Interval - 5
	}
	window := p.To - p.From
	for i := range allGroups {
		name := fmt.Sprintf("g%02d", i)
		thirdFrom, fires := forever, Span{0.2 * float64(i%(steadyGroups+endingGroups)), forever}
		k := float64(i % 10)
		switch {
		case i < steadyGroups:
			thirdFrom = p.From + window*(0.05+0.09*k)
		case i < steadyGroups+endingGroups:
			fires.To = p.From + window*(0.05+0.09*k)
		default:
			fires.From = p.From + p.Shift + window*0.085*k
			if i%5 == 4 {
				fires.To = p.To + 10
			}
		}
		s.add(name, i%2, fires, i%3 == 0, thirdFrom)
	}
	return s
}

// add adds a group with one alert. If multiAlert is set, the group gets a second alert. It then
// also gets a third, which begins at thirdFrom, provided that the group is still firing at that
// time.
func (s *Workload) add(group string, source int, fires Span, multiAlert bool, thirdFrom float64) {
	alert := AlertTimeline{Group: group, Instance: "a", Source: source, Firing: []Span{fires}}
	s.Alerts = append(s.Alerts, alert)
	if !multiAlert {
		return
	}
	alert.Instance = "b"
	s.Alerts = append(s.Alerts, alert)
	if thirdFrom < fires.To {
		alert.Instance, alert.Firing = "c", []Span{{thirdFrom, fires.To}}
		s.Alerts = append(s.Alerts, alert)
	}
}

// Groups returns the number of groups.
func (s Workload) Groups() int {
	seen := map[string]bool{}
	for _, a := range s.Alerts {
		seen[a.Group] = true
	}
	return len(seen)
}

// firing reports whether any alert of a group is firing at the given time.
func (s Workload) firing(group string, at float64) bool {
	return slices.ContainsFunc(s.Alerts, func(a AlertTimeline) bool { return a.Group == group && a.firing(at) })
}

// dueBy returns the time after which the notification of a firing that began at from is late.
func (s Workload) dueBy(from float64) float64 {
	due := from + s.Timing.notifyDeadline()
	if from < s.Outage.To && s.Outage.From < due {
		// With exponential back-off, the last pause is about as long as the outage itself.
		due += 2 * (s.Outage.To - s.Outage.From)
	}
	return due
}

// firing reports whether the alert is firing at the given time.
func (a AlertTimeline) firing(at float64) bool {
	for _, f := range a.Firing {
		if f.From <= at && at < f.To {
			return true
		}
	}
	return false
}

// transitions returns how many times the alert has begun to fire, and how many times it has
// resolved, up to the given time.
func (a AlertTimeline) transitions(at float64) (begun, ended int) {
	for _, f := range a.Firing {
		if f.From <= at {
			begun++
		}
		if f.To <= at {
			ended++
		}
	}
	return begun, ended
}
