//go:build linux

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
	// ID is the Idempotency-Key header, if there is one.
	ID string
	// Node is the node that sent the notification. Receiver matters because duplicates are counted
	// separately for each receiver.
	Node, Receiver string
}

// Verdict lists the anomalies and delays of a run.
type Verdict struct {
	Groups int
	// Missed and Unresolved have one entry per group. Duplicates and FalseResolves have one entry
	// per notification.
	Missed, Duplicates, FalseResolves, Unresolved []Anomaly
	// Firings counts the firings that had to be notified. Lost and Late have one entry per firing. A
	// group with a lost firing is also in Missed.
	Firings    int
	Lost, Late []Anomaly
	// Messages counts the notifications.
	Messages int
	// SameID counts the duplicates that a receiver can detect by their ID.
	SameID int
	// PerState is the highest number of duplicates for any one state of a group. A state is a
	// particular set of firing and resolved alerts.
	PerState int
	// First holds the delay of each group's first notification, ordered by when the group began to
	// fire.
	First []FirstDelay
}

// Anomaly is a wrong or missing notification.
type Anomaly struct {
	At    float64
	Group string
	Node  string
	Text  string
	// SameID is set for a duplicate that has the ID of the original.
	SameID bool
	// GroupEnded is set for a duplicate that lists only resolved alerts, while no alert of its group fires.
	GroupEnded bool
}

// FirstDelay is the delay of a group's first notification.
type FirstDelay struct {
	Group string
	// From is when the group's first alert began to fire, and Delay is the time from then until the
	// first notification. Both are in seconds.
	From, Delay float64
}

// resolveGrace is how many seconds an alert may still be notified as resolved after it fires again.
const resolveGrace = 1.0

// Evaluate compares the accepted notifications, in any order, with the workload.
func Evaluate(workload Workload, notifications []Notification) Verdict {
	e := evaluator{workload: workload, alerts: map[string]*AlertTimeline{}, notifiedAt: map[stateChange]float64{}, delivered: map[delivery]bool{}, states: map[string]int{}, ids: map[string]bool{}}
	for i := range workload.Alerts {
		a := &workload.Alerts[i]
		e.alerts[a.Group+"/"+a.Instance] = a
	}
	notifications = slices.Clone(notifications)
	slices.SortStableFunc(notifications, func(a, b Notification) int { return cmp.Compare(a.At, b.At) })
	for _, notification := range notifications {
		e.add(notification)
	}
	e.verdict.Groups = workload.Groups()
	e.verdict.Messages = len(notifications)
	e.followFirings()
	e.measureDelays()
	return e.verdict
}

// stateChange identifies the nth time that an alert fired or resolved.
type stateChange struct {
	alert  string
	nth    int
	firing bool
}

// delivery is a state change that was notified to a receiver.
type delivery struct {
	receiver string
	change   stateChange
}

type evaluator struct {
	workload   Workload
	alerts     map[string]*AlertTimeline
	notifiedAt map[stateChange]float64 // time of the first notification
	delivered  map[delivery]bool
	states     map[string]int  // duplicates per state of each group
	ids        map[string]bool // delivery IDs seen so far, keyed by group and ID
	verdict    Verdict
}

// add evaluates the next notification.
func (e *evaluator) add(notification Notification) {
	hasNewChange, state := false, notification.Receiver+" "+notification.Group
	addAlerts := func(instances []string, firing bool) {
		for _, name := range instances {
			f, ok := e.changeOf(notification, name, firing)
			if !ok {
				continue
			}
			state += fmt.Sprintf(" %s:%v:%d", f.alert, firing, f.nth)
			if _, old := e.notifiedAt[f]; !old {
				e.notifiedAt[f] = notification.At
			}
			key := delivery{notification.Receiver, f}
			hasNewChange = hasNewChange || !e.delivered[key]
			e.delivered[key] = true
		}
	}
	slices.Sort(notification.Firing)
	slices.Sort(notification.Resolved)
	falseResolvesBefore := len(e.verdict.FalseResolves)
	addAlerts(notification.Firing, true)
	addAlerts(notification.Resolved, false)
	if falseResolvesBefore < len(e.verdict.FalseResolves) {
		e.ids[notification.Group+" "+notification.ID] = true
		return // already counted as a false resolve
	}
	if !hasNewChange {
		sameID := notification.ID != "" && e.ids[notification.Group+" "+notification.ID]
		if sameID {
			e.verdict.SameID++
		}
		e.states[state]++
		e.verdict.PerState = max(e.verdict.PerState, e.states[state])
		e.verdict.Duplicates = append(e.verdict.Duplicates, Anomaly{
			At: notification.At, Group: notification.Group, Node: notification.Node, Text: notification.String(), SameID: sameID,
			GroupEnded: len(notification.Firing) == 0 && len(notification.Resolved) > 0 && !e.workload.firing(notification.Group, notification.At),
		})
	}
	e.ids[notification.Group+" "+notification.ID] = true
}

// changeOf returns the state change that the notification reports for an alert. It returns false if
// the workload has had no such change. If the alert is unknown, or is wrongly reported as resolved,
// it also records a false resolve.
func (e *evaluator) changeOf(notification Notification, instance string, firing bool) (f stateChange, ok bool) {
	key := notification.Group + "/" + instance
	a := e.alerts[key]
	if a == nil {
		e.verdict.FalseResolves = append(e.verdict.FalseResolves, Anomaly{At: notification.At, Group: notification.Group, Node: notification.Node, Text: "unknown alert " + key})
		return f, false
	}
	begun, ended := a.transitions(notification.At)
	if firing {
		// An alert that has resolved may still be notified as firing. Such a notification is stale
		// rather than false. If the firing was already notified, it counts as a duplicate.
		return stateChange{key, begun, true}, begun > 0
	}
	if ended == 0 || a.firing(notification.At) && a.firing(notification.At-resolveGrace) {
		e.verdict.FalseResolves = append(e.verdict.FalseResolves, Anomaly{At: notification.At, Group: notification.Group, Node: notification.Node, Text: notification.String()})
		return f, false
	}
	return stateChange{key, ended, false}, true
}

// followFirings checks the start and the end of every firing.
func (e *evaluator) followFirings() {
	starts := e.starts()
	for _, a := range e.workload.Alerts {
		if a.Optional {
			continue
		}
		for n, f := range a.Firing {
			if e.isDue(f, starts[a.Group]) {
				e.checkStart(a, n)
			}
			if !a.FiringOnly {
				e.checkEnd(a, n)
			}
		}
	}
}

// isDue reports whether a firing lasts long enough, and begins early enough, that it must be notified.
func (e *evaluator) isDue(f Span, groupStart float64) bool {
	minDuration := e.workload.Timing.notifyDeadline()
	if f.From == groupStart {
		minDuration = e.workload.Timing.firstDeadline()
	}
	return f.To-f.From >= minDuration && e.workload.dueBy(f.From) <= e.workload.Length
}

// checkStart records whether a.Firing[n] was lost or late. A resolved notification does not count,
// because it pages nobody.
func (e *evaluator) checkStart(a AlertTimeline, n int) {
	v := &e.verdict
	v.Firings++
	from := a.Firing[n].From
	at, notified := e.notifiedAt[stateChange{a.Group + "/" + a.Instance, n + 1, true}]
	switch {
	case !notified:
		lost := Anomaly{At: from, Group: a.Group, Text: a.Instance + " fired but was never notified as firing"}
		v.Lost = append(v.Lost, lost)
		v.Missed = appendOncePerGroup(v.Missed, lost)
	case at > e.workload.dueBy(from):
		v.Late = append(v.Late, Anomaly{At: from, Group: a.Group, Text: fmt.Sprintf("%s was notified after %.1f s", a.Instance, at-from)})
	}
}

// checkEnd records whether a.Firing[n] was left open at the receiver.
func (e *evaluator) checkEnd(a AlertTimeline, n int) {
	key := a.Group + "/" + a.Instance
	_, notifiedStart := e.notifiedAt[stateChange{key, n + 1, true}]
	_, notifiedEnd := e.notifiedAt[stateChange{key, n + 1, false}]
	next := e.workload.Length
	if n+1 < len(a.Firing) {
		next = a.Firing[n+1].From
	}
	end := a.Firing[n].To
	if notifiedStart && !notifiedEnd && end+e.workload.Timing.notifyDeadline() <= next {
		open := Anomaly{At: end, Group: a.Group, Text: a.Instance + " resolved but was never notified as resolved"}
		e.verdict.Unresolved = appendOncePerGroup(e.verdict.Unresolved, open)
	}
}

func appendOncePerGroup(list []Anomaly, a Anomaly) []Anomaly {
	if slices.ContainsFunc(list, func(b Anomaly) bool { return b.Group == a.Group }) {
		return list
	}
	return append(list, a)
}

// starts returns the start time of each group.
func (e *evaluator) starts() map[string]float64 {
	from := map[string]float64{}
	for _, a := range e.workload.Alerts {
		storeMin(from, a.Group, a.Firing[0].From)
	}
	return from
}

// storeMin sets m[key] to the smaller of v and its current value, if it has one.
func storeMin(m map[string]float64, key string, v float64) {
	if old, had := m[key]; !had || v < old {
		m[key] = v
	}
}

// measureDelays records the first notification delay of each group.
func (e *evaluator) measureDelays() {
	from, notifiedAt := e.starts(), map[string]float64{}
	for _, a := range e.workload.Alerts {
		if a.Optional {
			continue
		}
		if at, ok := e.notifiedAt[stateChange{a.Group + "/" + a.Instance, 1, true}]; ok {
			storeMin(notifiedAt, a.Group, at)
		}
	}
	for group, at := range notifiedAt {
		e.verdict.First = append(e.verdict.First, FirstDelay{Group: group, From: from[group], Delay: at - from[group]})
	}
	slices.SortFunc(e.verdict.First, func(a, b FirstDelay) int {
		return cmp.Or(cmp.Compare(a.From, b.From), strings.Compare(a.Group, b.Group))
	})
}

// Delays returns the median and maximum delay of the groups that began in a span, or zeros if there
// are none.
func (v Verdict) Delays(span Span) (p50, longest float64) {
	var all []float64
	for _, f := range v.First {
		if span.From <= f.From && f.From < span.To {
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
func (notification Notification) String() string {
	return fmt.Sprintf("firing %v resolved %v id %.12s", notification.Firing, notification.Resolved, notification.ID)
}
