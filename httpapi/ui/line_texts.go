package ui

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
)

// maxDetails is the number of differing labels that a line shows even if fewer would tell it apart.
const maxDetails = 3

// unhelpfulLabels say little beside a line's location and severity sign. A pod or instance that is not
// the location is usually the exporter.
var unhelpfulLabels = []string{"uid", "id", "pod", "instance", alert.SeverityLabel}

// lineTexts returns the text of each alert's line in a group with the given shared labels. No two
// alerts of a rule get the same text.
func lineTexts(alerts []*alert.Alert, shared alert.Labels) map[*alert.Alert]string {
	texts := make(map[*alert.Alert]string, len(alerts))
	sharedValues := slices.Collect(maps.Values(shared.Map()))
	for _, ofRule := range groupByText(alerts, func(a *alert.Alert) string { return clip(a.Name()) }) {
		differing := alert.DifferingLabels(ofRule)
		for _, a := range ofRule {
			texts[a] = lineText(a, sharedValues, differing[:min(len(differing), maxDetails)])
		}
		tellApart(texts, ofRule, differing)
	}
	return texts
}

// lineText returns the location of an alert without the places that the whole group shares, followed
// by those of the named labels that add to it.
func lineText(a *alert.Alert, sharedValues, names []string) (text string) {
	where := alert.Where([]*alert.Alert{a})
	for i, part := range where {
		if i == 0 || !slices.Contains(sharedValues, part) {
			text = appendPart(text, part)
		}
	}
	for _, name := range names {
		value := a.Labels.Get(name)
		isShown := slices.ContainsFunc(where, func(part string) bool {
			return part == value || part == alert.ShortHost(value) || part == name+"="+value || strings.HasSuffix(part, " "+value)
		})
		if value != "" && !isShown && !slices.Contains(unhelpfulLabels, name) {
			text = appendPart(text, name+"="+value)
		}
	}
	return text
}

// tellApart adds the named labels to texts that look the same, until they differ. If the labels differ
// only in text that is cut off or invisible, it adds the hash.
func tellApart(texts map[*alert.Alert]string, alerts []*alert.Alert, names []string) {
	for _, alike := range groupByText(alerts, func(a *alert.Alert) string { return texts[a] }) {
		if len(alike) == 1 {
			continue
		}
		i := slices.IndexFunc(names, func(name string) bool {
			return len(groupByText(alike, func(a *alert.Alert) string { return clip(a.Labels.Get(name)) })) > 1
		})
		for _, a := range alike {
			if i < 0 {
				texts[a] = appendPart(texts[a], fmt.Sprintf("#%016x", uint64(a.Hash)))
			} else if value := a.Labels.Get(names[i]); value != "" {
				texts[a] = appendPart(texts[a], names[i]+"="+value)
			}
		}
		if i >= 0 {
			tellApart(texts, alike, names[i+1:])
		}
	}
}

// groupByText groups the alerts whose text looks the same in a browser, which collapses white space.
func groupByText(alerts []*alert.Alert, text func(*alert.Alert) string) map[string][]*alert.Alert {
	groups := make(map[string][]*alert.Alert)
	for _, a := range alerts {
		key := strings.Join(strings.Fields(text(a)), " ")
		groups[key] = append(groups[key], a)
	}
	return groups
}

func appendPart(text, part string) string {
	if text == "" {
		return clip(part)
	}
	return text + " · " + clip(part)
}
