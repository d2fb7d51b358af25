package why

import (
	"cmp"
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/fsm/model"
)

// Group is a group of alerts, together with the derived fields that lists are sorted by.
type Group struct {
	View *dispatcher.GroupView
	// Lead is the alert that represents the group: the newest of those with the highest severity.
	Lead     *dispatcher.GroupedAlert
	Severity alert.Severity
	// Held is set if all alerts are muted.
	Held bool
}

// NewGroup returns the Group for v, which must have at least one alert.
func NewGroup(v *dispatcher.GroupView) Group {
	g := Group{View: v, Held: true}
	for i := range v.Alerts {
		g.Held = g.Held && StateOf(&v.Alerts[i]) != Firing
	}
	for i := range v.Alerts {
		a := &v.Alerts[i]
		if !g.Held && StateOf(a) != Firing {
			continue
		}
		if g.Lead == nil || describe.CompareLeads(a.Alert, g.Lead.Alert) < 0 {
			g.Lead, g.Severity = a, SeverityOf(a)
		}
	}
	return g
}

// splitByState returns a Group for each state that an alert of v has, most urgent first.
func splitByState(v *dispatcher.GroupView) (parts []Group) {
	for _, state := range []string{Firing, Silenced, Inhibited, Muted} {
		part := *v
		part.Alerts = slices.DeleteFunc(slices.Clone(v.Alerts), func(a dispatcher.GroupedAlert) bool { return StateOf(&a) != state })
		if len(part.Alerts) > 0 {
			parts = append(parts, NewGroup(&part))
		}
	}
	slices.SortStableFunc(parts, func(a, b Group) int { return ByUrgency(&a, &b) })
	return parts
}

// SeverityOf returns the severity of a.
func SeverityOf(a *dispatcher.GroupedAlert) alert.Severity {
	return a.Alert.Labels.Severity()
}

// The states of an alert, as shown to users.
const (
	Firing    = "firing"
	Inhibited = "inhibited"
	Muted     = "muted"
	Silenced  = "silenced"
)

// StateOf returns the state of an alert: Firing, or else the reason why it is muted. If there are
// several reasons, it returns the one that the dispatcher checks first.
func StateOf(a *dispatcher.GroupedAlert) string {
	switch s := a.Status; {
	case s.State != dispatcher.StateSuppressed:
		return Firing
	case len(s.InhibitedBy) > 0:
		return Inhibited
	case len(s.MutedBy) > 0:
		return Muted
	default:
		return Silenced
	}
}

// ID returns the group's model.GroupID.
func (g *Group) ID() string { return model.GroupID(g.View.Receiver, g.View.LedgerKey) }

// ByUrgency compares groups for sorting: unmuted groups first, then by severity, then newest first.
func ByUrgency(a, b *Group) int {
	return cmp.Or(a.rank().Compare(b.rank()), cmp.Compare(a.View.Key, b.View.Key))
}

func (g *Group) rank() describe.Rank {
	return describe.Rank{Muted: g.Held, Urgency: g.Lead.Alert.Urgency(), StartsAt: g.Lead.Alert.StartsAt}
}
