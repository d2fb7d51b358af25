package ui

import (
	"fmt"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
)

// lineTexts returns the text of each alert's line in a group. No two alerts of a rule get the same
// text: if their labels differ only in text that is cut off or invisible, it adds the hash.
func lineTexts(alerts []*alert.Alert) map[*alert.Alert]string {
	texts := make(map[*alert.Alert]string, len(alerts))
	for i, where := range describe.WhereInGroup(alerts) {
		for _, part := range where {
			texts[alerts[i]] = appendPart(texts[alerts[i]], part)
		}
	}
	for _, alike := range lookAlikes(alerts, texts) {
		shared := describe.SharedLabels(alike).Get(alert.SeverityLabel)
		for _, a := range alike {
			if severity := a.Labels.Get(alert.SeverityLabel); severity != shared {
				texts[a] = appendPart(texts[a], alert.SeverityLabel+"="+severity)
			}
		}
	}
	for _, alike := range lookAlikes(alerts, texts) {
		for _, a := range alike {
			texts[a] = appendPart(texts[a], fmt.Sprintf("#%016x", uint64(a.Hash)))
		}
	}
	return texts
}

// lookAlikes returns the sets of alerts whose lines look the same in a browser, which collapses white space.
func lookAlikes(alerts []*alert.Alert, texts map[*alert.Alert]string) (sets [][]*alert.Alert) {
	groups := make(map[string][]*alert.Alert)
	for _, a := range alerts {
		key := strings.Join(strings.Fields(clip(a.Name())+" "+texts[a]), " ")
		groups[key] = append(groups[key], a)
	}
	for _, group := range groups {
		if len(group) > 1 {
			sets = append(sets, group)
		}
	}
	return sets
}

func appendPart(text, part string) string {
	if text == "" {
		return clip(part)
	}
	return text + " · " + clip(part)
}
