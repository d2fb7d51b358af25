package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Notification is a webhook that the receiver accepted.
type Notification struct {
	// At is the arrival time, in seconds from the start of the run.
	At    float64
	Group string
	// Firing and Resolved hold the instance labels of the alerts.
	Firing, Resolved []string
	// ID is the Idempotency-Key, if it has one.
	ID string
	// Node is the sender. Duplicates are counted separately for each Receiver.
	Node, Receiver string
}

// Verdict lists the anomalies and delays of a run.
type Verdict struct {
	Groups int
	// Missed and Unresolved have one entry per group, the others one per notification.
	Missed, Duplicates, FalseResolves, Unresolved []Anomaly
	// SameID counts the duplicates that a receiver can detect by their ID.
	SameID int
	// PerState is the largest number of duplicates of one group in one state.
	PerState int
	// First holds the first notification delay of each group, ordered by the group's start.
	First []First
}

// Anomaly is a wrong or missing notification.
type Anomaly struct {
	At    float64
	Group string
	Node  string
	Text  string
	// SameID is set for a duplicate that has the ID of the original.
	SameID bool
}

// First is the delay of a group's first notification.
type First struct {
	Group string
	// From is when the group's first alert began to fire. Both are in seconds.
	From, Delay float64
}

// Tolerances, in seconds.
const (
	// due is how long a change may go unnotified before it counts as missed: one group interval,
	// plus time for another node to take over.
	due = groupInterval + 10
	// dueFirst replaces due for the first alert of a group, which does not wait for a group
	// interval.
	dueFirst = 20.0
	// grace is how long an alert may still be notified as resolved after it fires again.
	grace = 1.0
)

// Evaluate compares the accepted notifications, in any order, with the workload.
func Evaluate(s Workload, notifications []Notification) Verdict {
	j := evaluator{workload: s, alerts: map[string]*AlertTimeline{}, notifiedAt: map[fact]float64{}, delivered: map[delivery]bool{}, states: map[string]int{}, ids: map[string]bool{}}
	for i := range s.Alerts {
		a := &s.Alerts[i]
		j.alerts[a.Group+"/"+a.Instance] = a
	}
	notifications = slices.Clone(notifications)
	slices.SortStableFunc(notifications, func(a, b Notification) int { return cmp.Compare(a.At, b.At) })
	for _, t := range notifications {
		j.add(t)
	}
	j.verdict.Groups = s.Groups()
	j.findMissing()
	j.measureDelays()
	return j.verdict
}

// fact is a state change: an alert fires, or resolves, for the nth time.
type fact struct {
	alert  string
	nth    int
	firing bool
}

// delivery is a fact that was notified to a receiver.
type delivery struct {
	receiver string
	fact     fact
}

type evaluator struct {
	workload   Workload
	alerts     map[string]*AlertTimeline
	notifiedAt map[fact]float64 // time of the first notification
	delivered  map[delivery]bool
	states     map[string]int  // duplicates per state of each group
	ids        map[string]bool // by group and ID
	verdict    Verdict
}

// add evaluates the next notification.
func (j *evaluator) add(t Notification) {
	news, state := false, t.Receiver+" "+t.Group
	each := func(instances []string, firing bool) {
		for _, name := range instances {
			f, ok := j.fact(t, name, firing)
			if !ok {
				continue
			}
			state += fmt.Sprintf(" %s:%v:%d", f.alert, firing, f.nth)
			if _, old := j.notifiedAt[f]; !old {
				j.notifiedAt[f] = t.At
			}
			h := delivery{t.Receiver, f}
			news = news || !j.delivered[h]
			j.delivered[h] = true
		}
	}
	slices.Sort(t.Firing)
	slices.Sort(t.Resolved)
	wrong := len(j.verdict.FalseResolves)
	each(t.Firing, true)
	each(t.Resolved, false)
	if wrong < len(j.verdict.FalseResolves) {
		j.ids[t.Group+" "+t.ID] = true
		return // already counted as a false resolve
	}
	if !news {
		same := t.ID != "" && j.ids[t.Group+" "+t.ID]
		if same {
			j.verdict.SameID++
		}
		j.states[state]++
		j.verdict.PerState = max(j.verdict.PerState, j.states[state])
		j.verdict.Duplicates = append(j.verdict.Duplicates, Anomaly{At: t.At, Group: t.Group, Node: t.Node, Text: t.String(), SameID: same})
	}
	j.ids[t.Group+" "+t.ID] = true
}

// fact returns the state change that t reports for an alert. ok is false if that change has not
// happened, and a false resolve is then recorded unless t reports a known alert as firing.
func (j *evaluator) fact(t Notification, instance string, firing bool) (f fact, ok bool) {
	key := t.Group + "/" + instance
	a := j.alerts[key]
	if a == nil {
		j.verdict.FalseResolves = append(j.verdict.FalseResolves, Anomaly{At: t.At, Group: t.Group, Node: t.Node, Text: "unknown alert " + key})
		return f, false
	}
	begun, ended := a.transitions(t.At)
	if firing {
		// A resolved alert may still be notified as firing. That is stale rather than false, and a
		// duplicate if it was notified before.
		return fact{key, begun, true}, begun > 0
	}
	if ended == 0 || a.firing(t.At) && a.firing(t.At-grace) {
		j.verdict.FalseResolves = append(j.verdict.FalseResolves, Anomaly{At: t.At, Group: t.Group, Node: t.Node, Text: t.String()})
		return f, false
	}
	return fact{key, ended, false}, true
}

// findMissing records the changes that were never notified.
func (j *evaluator) findMissing() {
	missed, unresolved, starts := map[string]bool{}, map[string]bool{}, j.starts()
	for i := range j.workload.Alerts {
		a := &j.workload.Alerts[i]
		for n, f := range a.Firing {
			began, ended := fact{a.Group + "/" + a.Instance, n + 1, true}, fact{a.Group + "/" + a.Instance, n + 1, false}
			_, notifiedBegin := j.notifiedAt[began]
			_, notifiedEnd := j.notifiedAt[ended]
			next := j.workload.Length
			if n+1 < len(a.Firing) {
				next = a.Firing[n+1].From
			}
			deadline := due
			if f.From == starts[a.Group] {
				deadline = dueFirst
			}
			switch {
			case a.Optional:
			case !notifiedBegin && !notifiedEnd && f.From+due <= j.workload.Length && f.To-f.From >= deadline && !missed[a.Group]:
				missed[a.Group] = true
				j.verdict.Missed = append(j.verdict.Missed, Anomaly{At: f.From, Group: a.Group, Text: a.Instance + " fired but was never notified"})
			case notifiedBegin && !notifiedEnd && f.To+due <= next && !unresolved[a.Group]:
				unresolved[a.Group] = true
				j.verdict.Unresolved = append(j.verdict.Unresolved, Anomaly{At: f.To, Group: a.Group, Text: a.Instance + " resolved but was never notified as resolved"})
			}
		}
	}
}

// starts returns the start time of each group.
func (j *evaluator) starts() map[string]float64 {
	from := map[string]float64{}
	for _, a := range j.workload.Alerts {
		storeMin(from, a.Group, a.Firing[0].From)
	}
	return from
}

// storeMin sets m[key] to v unless it already has a smaller value.
func storeMin(m map[string]float64, key string, v float64) {
	if old, had := m[key]; !had || v < old {
		m[key] = v
	}
}

// measureDelays records the first notification delay of each group.
func (j *evaluator) measureDelays() {
	from, notifiedAt := j.starts(), map[string]float64{}
	for _, a := range j.workload.Alerts {
		if a.Optional {
			continue
		}
		for _, firing := range []bool{true, false} {
			if at, ok := j.notifiedAt[fact{a.Group + "/" + a.Instance, 1, firing}]; ok {
				storeMin(notifiedAt, a.Group, at)
			}
		}
	}
	for group, at := range notifiedAt {
		j.verdict.First = append(j.verdict.First, First{Group: group, From: from[group], Delay: at - from[group]})
	}
	slices.SortFunc(j.verdict.First, func(a, b First) int {
		return cmp.Or(cmp.Compare(a.From, b.From), strings.Compare(a.Group, b.Group))
	})
}

// Delays returns the median and maximum delay of the groups that began in a span, or zeros if there
// are none.
func (v Verdict) Delays(in Span) (p50, most float64) {
	var all []float64
	for _, f := range v.First {
		if in.From <= f.From && f.From < in.To {
			all = append(all, f.Delay)
		}
	}
	if len(all) == 0 {
		return 0, 0
	}
	slices.Sort(all)
	return all[len(all)/2], all[len(all)-1]
}

// String summarizes the notification.
func (t Notification) String() string {
	return fmt.Sprintf("firing %v resolved %v id %.12s", t.Firing, t.Resolved, t.ID)
}
