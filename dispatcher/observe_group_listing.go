package dispatcher

import (
	"cmp"
	"slices"
	"strconv"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sender/turn"
	"tocsin/fsm/model"
)

// GroupFilter selects groups and alerts. A nil function selects everything.
type GroupFilter struct {
	// Receiver selects groups by the name of their receiver.
	Receiver func(name string) bool
	// Group selects groups by their receiver and ledger key. AnyOf, unless it is empty, selects those that have
	// one of these alerts.
	Group func(receiver, ledgerKey string) bool
	AnyOf model.AlertSet
	// Alert selects alerts. The status does not include time intervals.
	Alert func(a *alert.Alert, status AlertStatus) bool
	// Resolved includes the resolved alerts that their group still has.
	Resolved bool
}

func (f *GroupFilter) selects(g *group) bool {
	return (f.Receiver == nil || f.Receiver(g.route.Receiver)) && (f.Group == nil || f.Group(g.route.Receiver, g.ledgerKey)) &&
		(len(f.AnyOf) == 0 || len(g.filterMembers(f.AnyOf)) > 0)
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
	// Stages are the receivers that the group can escalate or fall back to. The slice must not be modified.
	Stages []escalation.Stage
	// MutedBy names the time intervals that mute the group now. It is nil if all alerts are
	// inhibited, because inhibition takes precedence, as in Alertmanager.
	MutedBy []string
	// Alerts are ordered by job, instance, then labels.
	Alerts []GroupedAlert

	group *group
	// mode says whether this node had a quorum, and who was sending, at the time of the query.
	mode turn.Mode
}

// GroupedAlert is an alert in a group.
type GroupedAlert struct {
	Alert *alert.Alert
	// Status is suppressed, with MutedBy set, if the group is muted. It is shared and must not be modified.
	Status *AlertStatus
	// Receivers lists the receivers of the returned groups that contain the alert. It is sorted and
	// may have duplicates. It is shared and must not be modified.
	Receivers []string
}

// Groups returns the selected groups that have a selected alert, sorted by group labels and then by receiver.
func (d *Dispatcher) Groups(f GroupFilter) []GroupView { return d.groupsOf(d.readyRun(), f) }

func (d *Dispatcher) groupsOf(run *configRun, f GroupFilter) []GroupView {
	if run == nil {
		return nil
	}
	l, mode := run.newListing(d.opts.Now()), d.sending.Mode()
	var out []GroupView
	for _, g := range run.listGroups() {
		if !f.selects(g) {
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
	restrictReceivers(out)
	return out
}

// describe returns the group with its selected alerts, or false if there are none.
func (g *group) describe(f GroupFilter, l *listing) (GroupView, bool) {
	_, mutedBy := g.run.mutingIntervals(g.route, l.now)
	v := GroupView{
		Key:       g.key,
		LedgerKey: g.ledgerKey,
		Labels:    g.labels,
		Receiver:  g.route.Receiver,
		RouteID:   g.route.ID,
		Route:     g.route,
		Stages:    g.stages,
		group:     g,
	}
	records, justBefore := g.sortedRecords(), l.now.Add(-1) // an alert that resolves exactly now is still listed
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

// restrictReceivers leaves in each alert's Receivers only the receivers of the groups in gs that contain the alert.
func restrictReceivers(gs []GroupView) {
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
