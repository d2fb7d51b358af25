package ui

import (
	"cmp"
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/why"
)

// minFold is the smallest number of similar groups that are folded into one row.
const minFold = 3

// entry is an item of the list: one group, or a fold of groups with the same alert name, severity
// and state.
type entry []*why.Group

// foldGroups sorts groups by urgency and folds similar ones. If sectionLabel is set, only groups
// with the same value of that label are folded. A fold takes the position of its first group.
func foldGroups(groups []why.Group, sectionLabel string) []entry {
	type foldKey struct {
		name     string
		section  string
		severity alert.Severity
		held     bool
	}
	order := make([]*why.Group, len(groups))
	for i := range groups {
		order[i] = &groups[i]
	}
	slices.SortFunc(order, why.ByUrgency)
	keyOf := func(g *why.Group) foldKey {
		return foldKey{g.Name(), sectionValue(g, sectionLabel), g.Severity, g.Held}
	}
	size := make(map[foldKey]int)
	for _, g := range order {
		size[keyOf(g)]++
	}
	var out []entry
	entryIndex := make(map[foldKey]int)
	for _, g := range order {
		k := keyOf(g)
		i, known := entryIndex[k]
		if known && k.name != "" && size[k] >= minFold {
			out[i] = append(out[i], g)
			continue
		}
		entryIndex[k] = len(out)
		out = append(out, entry{g})
	}
	return out
}

// maxGroupByLabels limits the labels offered for grouping.
const maxGroupByLabels = 8

// labelsToGroupBy returns the labels that have different values in different groups, most common
// first. The label that the user has chosen is always included, as the last element.
func labelsToGroupBy(views []dispatcher.GroupView, chosen string) []choice {
	groups, values := make(map[string]int), make(map[string]string)
	hasSeveralValues := make(map[string]bool)
	for i := range views {
		for n, v := range views[i].Labels.All() {
			if alert.IsGenericLabel(n) || len(n) > maxText {
				continue
			}
			if first, known := values[n]; known {
				hasSeveralValues[n] = hasSeveralValues[n] || first != v
			} else {
				values[n] = v
			}
			groups[n]++
		}
	}
	var out []choice
	for n := range groups {
		if hasSeveralValues[n] && n != chosen {
			out = append(out, choice{Value: n, Text: "by " + clip(n), N: groups[n]})
		}
	}
	slices.SortFunc(out, func(a, b choice) int { return cmp.Or(cmp.Compare(b.N, a.N), cmp.Compare(a.Value, b.Value)) })
	out = out[:min(len(out), maxGroupByLabels)]
	if chosen != "" {
		out = append(out, choice{Value: chosen, Text: "by " + clip(chosen), Selected: true})
	}
	return out
}

// sectionValue returns the value of the label that the list is grouped by, or "".
func sectionValue(g *why.Group, sectionLabel string) string {
	if sectionLabel == "" {
		return ""
	}
	return g.Lead.Alert.Labels.Get(sectionLabel)
}

// sortBySection makes the entries of each section adjacent. Sections keep the order of their first
// entries.
func sortBySection(entries []entry, sectionLabel string) {
	if sectionLabel == "" {
		return
	}
	first := make(map[string]int)
	for _, e := range entries {
		if v := sectionValue(e[0], sectionLabel); first[v] == 0 {
			first[v] = len(first) + 1
		}
	}
	slices.SortStableFunc(entries, func(a, b entry) int {
		return cmp.Compare(first[sectionValue(a[0], sectionLabel)], first[sectionValue(b[0], sectionLabel)])
	})
}

// newSection returns the empty section that e belongs in.
func newSection(e entry, sectionLabel string) section {
	if sectionLabel == "" {
		return section{ID: "sec-" + severityClass(e[0].Severity), Label: severityLabel(e[0].Severity)}
	}
	v := sectionValue(e[0], sectionLabel)
	return section{ID: "by-" + why.GroupID(sectionLabel, v), Label: cmp.Or(clip(v), "no "+clip(sectionLabel))}
}
