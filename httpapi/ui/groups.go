package ui

import (
	"cmp"
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
)

// minFold is how many groups of one alert name become one entry.
const minFold = 3

// entry is one place on the list: a group, or all groups that differ only in where their
// alert fires.
type entry []*why.Group

// entriesOf orders groups and folds repeats, those of one place if by names a label. A fold is where its first group would be.
func entriesOf(groups []why.Group, by string) []entry {
	type kind struct {
		name     string
		place    string
		severity alert.Severity
		held     bool
	}
	order := make([]*why.Group, len(groups))
	for i := range groups {
		order[i] = &groups[i]
	}
	slices.SortFunc(order, why.ByUrgency)
	kindOf := func(g *why.Group) kind { return kind{g.Name(), placeOf(g, by), g.Severity, g.Held} }
	size := make(map[kind]int)
	for _, g := range order {
		size[kindOf(g)]++
	}
	var out []entry
	at := make(map[kind]int)
	for _, g := range order {
		k := kindOf(g)
		i, known := at[k]
		if known && k.name != "" && size[k] >= minFold {
			out[i] = append(out[i], g)
			continue
		}
		at[k] = len(out)
		out = append(out, entry{g})
	}
	return out
}

// counts are numbers of alerts; one in several groups counts once.
type counts struct {
	Critical, Warning, Info    int
	Inhibited, Silenced, Muted int
	// Unattended: nobody works on one of the critical ones.
	Unattended bool
}

func countAlerts(views []dispatcher.GroupView) counts {
	var c counts
	seen := make(map[model.AlertHash]struct{})
	for i := range views {
		for j := range views[i].Alerts {
			a := &views[i].Alerts[j]
			if len(a.Receivers) != 1 {
				if _, twice := seen[a.Hash]; twice {
					continue
				}
				seen[a.Hash] = struct{}{}
			}
			*c.of(a)++
		}
	}
	return c
}

func (c *counts) of(a *dispatcher.GroupedAlert) *int {
	switch why.StateOf(a) {
	case why.Inhibited:
		return &c.Inhibited
	case why.Muted:
		return &c.Muted
	case why.Silenced:
		return &c.Silenced
	}
	switch why.SeverityOf(a) {
	case alert.Critical:
		return &c.Critical
	case alert.Warning:
		return &c.Warning
	default:
		return &c.Info
	}
}

// severity counts the firing alerts of a severity, or of all.
func (c counts) severity(name string) int {
	switch name {
	case "":
		return c.Firing()
	case alert.Critical.String():
		return c.Critical
	case alert.Warning.String():
		return c.Warning
	default:
		return c.Info
	}
}

// Firing counts the alerts that somebody is notified of.
func (c counts) Firing() int { return c.Critical + c.Warning + c.Info }

// Held counts the others.
func (c counts) Held() int { return c.Inhibited + c.Silenced + c.Muted }

// maxBy bounds the labels that the list can be grouped by.
const maxBy = 8

// labelsToGroupBy are the names of labels by which groups differ, those of most groups
// first. The one that is chosen is always among them.
func labelsToGroupBy(views []dispatcher.GroupView, chosen string) []choice {
	groups, values := make(map[string]int), make(map[string]string)
	several := make(map[string]bool)
	for i := range views {
		for n, v := range views[i].Labels.All() {
			if alert.IsGenericLabel(n) || len(n) > maxText {
				continue
			}
			if first, known := values[n]; known {
				several[n] = several[n] || first != v
			} else {
				values[n] = v
			}
			groups[n]++
		}
	}
	var out []choice
	for n := range groups {
		if several[n] && n != chosen {
			out = append(out, choice{Value: n, Text: "by " + clip(n), N: groups[n]})
		}
	}
	slices.SortFunc(out, func(a, b choice) int { return cmp.Or(cmp.Compare(b.N, a.N), cmp.Compare(a.Value, b.Value)) })
	out = out[:min(len(out), maxBy)]
	if chosen != "" {
		out = append(out, choice{Value: chosen, Text: "by " + clip(chosen), On: true})
	}
	return out
}

// placeOf is the value of the label that the list is grouped by; empty if it is not.
func placeOf(g *why.Group, by string) string {
	if by == "" {
		return ""
	}
	return g.Lead.Labels.Get(by)
}

// together moves entries of the same place behind the first of them.
func together(entries []entry, by string) {
	if by == "" {
		return
	}
	first := make(map[string]int)
	for _, e := range entries {
		if v := placeOf(e[0], by); first[v] == 0 {
			first[v] = len(first) + 1
		}
	}
	slices.SortStableFunc(entries, func(a, b entry) int {
		return cmp.Compare(first[placeOf(a[0], by)], first[placeOf(b[0], by)])
	})
}

// sectionOf is the section that an entry belongs to, without its rows.
func sectionOf(e entry, by string) section {
	if by == "" {
		return section{ID: "sec-" + classOf(e[0].Severity), Word: wordOf(e[0].Severity)}
	}
	v := placeOf(e[0], by)
	return section{ID: "by-" + why.GroupID(by, v), Word: cmp.Or(clip(v), "no "+clip(by))}
}
