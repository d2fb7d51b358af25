package dispatcher

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"
	"time"

	amcommon "github.com/prometheus/alertmanager/config/common"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sender/turn"
	"tocsin/fsm/model"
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
	// SilencedBy holds sorted silence IDs. InhibitedBy holds fingerprints as 16 hexadecimal digits.
	// MutedBy holds names of time intervals, and is set only for an alert in a group. Each is nil
	// if empty.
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

// Describer returns a function that describes the records of one listing. Each description has the
// alert's status at the given time, and the receiver of each matching route. The receivers are in
// the order of the configuration, and may repeat. The function is not safe for concurrent use.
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

// routing holds the facts that depend only on an alert's labels and the configuration. The first
// listing caches it in the record's Memo.
type routing struct {
	// populated is the channel configRun.populated. It identifies the run without keeping it in
	// memory.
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

// RunningConfig describes the running configuration, for display.
type RunningConfig struct {
	Routes       *route.Tree
	InhibitRules []amcommon.InhibitRule
	// Integrations holds the identities of each receiver's integrations.
	Integrations map[string][]string
	// NoResolved marks the integrations that want no resolved notifications. The key is
	// receiver/identity.
	NoResolved map[string]bool
	// ResolvesMuted marks the integrations that get resolved notifications even for muted alerts.
	ResolvesMuted map[string]bool
	// Policies holds the settings of tocsin.yml by receiver. It is shared and must not be modified.
	Policies map[string]config.Policy
	// OnCall holds the member who is on call now, by rotation.
	OnCall map[string]string
}

// MemberFor returns the member of a rotation who is notified of the groups of routeReceiver. That is
// the member on call, unless another stands in.
func (r RunningConfig) MemberFor(routeReceiver, name string) string {
	return escalation.ShiftFor(r.Policies, routeReceiver, name, func(name string) rotation.Shift {
		return rotation.Shift{Member: r.OnCall[name]}
	}).Member
}

// RunningConfig returns the running configuration, or the zero value before the first Apply.
func (d *Dispatcher) RunningConfig() RunningConfig {
	run := d.readyRun()
	if run == nil {
		return RunningConfig{}
	}
	r := RunningConfig{Routes: run.setup.Routes, InhibitRules: run.setup.InhibitRules, Integrations: make(map[string][]string), NoResolved: make(map[string]bool)}
	r.ResolvesMuted, r.Policies = make(map[string]bool), run.setup.Extensions.Receivers
	r.OnCall = make(map[string]string)
	for name, p := range r.Policies {
		if p.Rotation != nil {
			r.OnCall[name] = rotation.At(p.Rotation, d.opts.Overrides.Of(name), d.opts.Now()).Member
		}
	}
	for name, all := range run.setup.Receivers {
		for _, i := range all {
			r.Integrations[name] = append(r.Integrations[name], i.Identity())
			r.NoResolved[name+"/"+i.Identity()] = !i.SendResolved()
			r.ResolvesMuted[name+"/"+i.Identity()] = i.SendResolved() && run.setup.Extensions.ResolvesMuted(model.DeliveryKey{Receiver: name, Integration: i.Identity()})
		}
	}
	return r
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

// GroupFilter selects groups and alerts. A nil function selects everything.
type GroupFilter struct {
	// Receiver selects groups by the name of their receiver.
	Receiver func(name string) bool
	// Alert selects alerts. The status does not include time intervals.
	Alert func(a *alert.Alert, status AlertStatus) bool
	// Resolved includes alerts that are resolved but not dropped yet.
	Resolved bool
}

// GroupView is a snapshot of one group.
type GroupView struct {
	// Key is Alertmanager's group key. LedgerKey is the key in the ledger and the history. The two
	// differ only if several routes have the same group key.
	Key, LedgerKey string
	Labels         alert.Labels
	// RouteLabels are rendered for the selected alerts.
	RouteLabels map[string]string
	Receiver    string
	RouteID     string
	Route       *route.Route
	// Stages are the receivers that the group can escalate or fall back to. The slice is shared and
	// must not be modified.
	Stages []escalation.Stage
	// MutedBy names the time intervals that mute the group now. It is nil if all alerts are
	// inhibited, because inhibition takes precedence, as in Alertmanager.
	MutedBy []string
	// Alerts are ordered by job, instance, then labels.
	Alerts []GroupedAlert

	group *group
	// mode is the sending mode at the time of the query.
	mode turn.Mode
}

// GroupedAlert is an alert in a group.
type GroupedAlert struct {
	Alert *alert.Alert
	// If the group is muted, Status is suppressed and has MutedBy set. It is shared and must not be
	// modified.
	Status *AlertStatus
	// Receivers lists the receivers of the returned groups that contain the alert. It is sorted and
	// may have duplicates. It is shared and must not be modified.
	Receivers []string
}

// Groups returns the selected groups, sorted by group labels and then by receiver. It omits groups
// without a selected alert.
func (d *Dispatcher) Groups(f GroupFilter) []GroupView {
	run := d.readyRun()
	if run == nil {
		return nil
	}
	l, mode := run.newListing(d.opts.Now()), d.sending.Mode()
	var out []GroupView
	for _, g := range run.listGroups() {
		if f.Receiver != nil && !f.Receiver(g.route.Receiver) {
			continue
		}
		if v, ok := g.describe(f, l); ok {
			v.mode = mode
			out = append(out, v)
		}
	}
	slices.SortFunc(out, func(a, b GroupView) int {
		return cmp.Or(alert.CompareLabels(a.Labels, b.Labels), cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.RouteID, b.RouteID))
	})
	shareReceivers(out)
	return out
}

// describe returns the group with its selected alerts, or false if there are none.
func (g *group) describe(f GroupFilter, l *listing) (GroupView, bool) {
	_, mutedBy := g.run.mutingIntervals(g.route, l.now)
	v := GroupView{Key: g.key, LedgerKey: g.ledgerKey, Labels: g.labels, Receiver: g.route.Receiver, RouteID: g.route.ID, Route: g.route, Stages: g.stages, group: g}
	records, justBefore := g.sortedRecords(), l.now.Add(-1) // an alert that ends exactly now is still listed
	for i, r := range records {
		if !f.Resolved && r.Load().Resolved(justBefore) {
			continue
		}
		a := l.describe(r)
		if len(a.Status.InhibitedBy) == 0 {
			v.MutedBy = mutedBy
		}
		if f.Alert != nil && !f.Alert(a.Alert, *a.Status) {
			continue
		}
		if len(v.Alerts) == 1 && i == 1 { // probably all are selected
			v.Alerts = slices.Grow(v.Alerts, len(records)-1)
		}
		v.Alerts = append(v.Alerts, a)
	}
	if len(v.Alerts) == 0 {
		return GroupView{}, false
	}
	if len(v.MutedBy) > 0 {
		for i, a := range v.Alerts {
			s := *a.Status
			s.State, s.MutedBy = StateSuppressed, v.MutedBy
			v.Alerts[i].Status = &s
		}
	}
	v.RouteLabels = g.routeLabels(v.Alerts, l)
	return v, true
}

func (g *group) routeLabels(alerts []GroupedAlert, l *listing) map[string]string {
	if len(g.route.Labels) == 0 {
		return nil
	}
	as := make([]*alert.Alert, len(alerts))
	for i, a := range alerts {
		as[i] = a.Alert
	}
	labels, err := g.route.RenderLabels(g.run.setup.Template, g.labels, as)
	if err != nil && !l.loggedLabelError {
		l.loggedLabelError = true
		g.opts.Logger.Error("Failed to render route labels", "group_key", g.key, "err", err)
	}
	return labels
}

// shareReceivers corrects the Receivers of alerts that match several routes. Afterwards, such an
// alert lists only the receivers of the groups in gs that contain it.
func shareReceivers(gs []GroupView) {
	receiversByAlert := make(map[model.AlertHash][]string)
	for _, g := range gs {
		for i := range g.Alerts {
			if a := &g.Alerts[i]; len(a.Receivers) > 1 {
				receiversByAlert[a.Alert.Hash] = append(receiversByAlert[a.Alert.Hash], g.Receiver)
			}
		}
	}
	for _, names := range receiversByAlert {
		slices.Sort(names)
	}
	for _, g := range gs {
		for i := range g.Alerts {
			if a := &g.Alerts[i]; len(a.Receivers) > 1 {
				a.Receivers = receiversByAlert[a.Alert.Hash]
			}
		}
	}
}

// formatFingerprint formats fp as 16 hexadecimal digits.
func formatFingerprint(fp uint64) string {
	const zeros = "0000000000000000"
	s := strconv.FormatUint(fp, 16)
	return zeros[len(s):] + s
}
