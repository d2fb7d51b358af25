package dispatcher

import (
	"encoding/binary"
	"strconv"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
)

// State is the state of an alert, as in Alertmanager's API.
type State string

// The states of an alert.
const (
	// StateUnprocessed means that no configuration has been applied yet.
	StateUnprocessed State = "unprocessed"
	StateActive      State = "active"
	StateSuppressed  State = "suppressed"
)

// AlertStatus is the state of an alert at the time of a query, with everything that mutes it.
type AlertStatus struct {
	State State
	// SilencedBy has sorted silence IDs, InhibitedBy fingerprints as 16 hexadecimal digits, and MutedBy names of time
	// intervals. MutedBy is set only for an alert in a group. Each is nil if empty.
	SilencedBy, InhibitedBy, MutedBy []string
}

// Status returns the state of the alert at now.
func (d *Dispatcher) Status(a *alert.Alert, now time.Time) AlertStatus {
	run := d.readyRun()
	if run == nil {
		return AlertStatus{State: StateUnprocessed}
	}
	return *run.alertStatus(a, now, true)
}

// activeStatus is the shared status of most alerts. It must not be modified.
var activeStatus = AlertStatus{State: StateActive}

// alertStatus returns the status of an alert, ignoring time intervals. The caller may set isTarget
// to false if no rule can inhibit the alert, which skips that lookup.
func (run *configRun) alertStatus(a *alert.Alert, now time.Time, isTarget bool) *AlertStatus {
	var inhibitedBy []string
	if isTarget {
		if by, ok := run.inhibitor.Inhibits(a, now); ok {
			inhibitedBy = []string{formatFingerprint(by.Fingerprint)}
		}
	}
	if ids := run.opts.Silences.Mutes(a, now); len(ids)+len(inhibitedBy) > 0 {
		return &AlertStatus{State: StateSuppressed, SilencedBy: ids, InhibitedBy: inhibitedBy}
	}
	return &activeStatus
}

// Describer returns a function that gives a stored alert's status at now, and the receiver of each matching route, in
// the order of the configuration and with repetitions. The function is for one request, and not for concurrent use.
func (d *Dispatcher) Describer(now time.Time) func(*alert.Record) GroupedAlert {
	if run := d.readyRun(); run != nil {
		return run.newListing(now).describe
	}
	return func(r *alert.Record) GroupedAlert {
		return GroupedAlert{Alert: r.Load(), Status: &AlertStatus{State: StateUnprocessed}}
	}
}

// listing holds the state of one query about many alerts.
type listing struct {
	run *configRun
	now time.Time
	// memos caches routings, so that alerts that match the same routes share one.
	memos map[string]*any
	// loggedLabelError limits errors about route labels to one log line per listing.
	loggedLabelError bool
}

// routing has the facts that depend only on an alert's labels and the configuration. Record.Memo caches it.
type routing struct {
	// populated is configRun.populated. It identifies the configuration without keeping it in memory.
	populated chan struct{}
	receivers []string
	// isTarget is set if the alert matches the target side of an inhibition rule.
	isTarget bool
}

func (run *configRun) newListing(now time.Time) *listing {
	return &listing{run: run, now: now, memos: make(map[string]*any)}
}

func (l *listing) describe(r *alert.Record) GroupedAlert {
	a, memo := r.Load(), r.Memo.Load()
	if memo == nil || (*memo).(*routing).populated != l.run.populated {
		memo = l.route(a.Labels)
		r.Memo.Store(memo)
	}
	routed := (*memo).(*routing)
	return GroupedAlert{Alert: a, Status: l.run.alertStatus(a, l.now, routed.isTarget), Receivers: routed.receivers}
}

// route returns the routing for the labels: a *routing, wrapped as Record.Memo requires.
func (l *listing) route(ls alert.Labels) *any {
	var buf [8]*route.Route
	routes, isTarget := l.run.setup.Routes.AppendMatch(buf[:0], ls), l.run.inhibitor.IsTarget(ls)
	key := strconv.AppendBool(make([]byte, 0, 32), isTarget)
	for _, r := range routes {
		key = binary.AppendVarint(key, int64(r.Idx))
	}
	if l.memos[string(key)] == nil {
		routed := &routing{populated: l.run.populated, isTarget: isTarget}
		for _, r := range routes {
			routed.receivers = append(routed.receivers, r.Receiver)
		}
		l.memos[string(key)] = new(any(routed))
	}
	return l.memos[string(key)]
}

// InhibitedBy returns the source alert that currently inhibits the given alert, and the index of
// the rule in RunningConfig.InhibitRules. ok is false if the alert is not inhibited.
func (d *Dispatcher) InhibitedBy(a *alert.Alert) (by *alert.Alert, rule int, ok bool) {
	run := d.readyRun()
	if run == nil {
		return nil, 0, false
	}
	return run.inhibitor.Find(a, d.opts.Now())
}
