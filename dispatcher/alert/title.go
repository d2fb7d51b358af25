package alert

import (
	"cmp"
	"slices"
	"strings"
)

// Title says what is wrong: the summary that the alerts share, or else their name. Alerts of
// several rules are titled after the most severe one, as in "Node is unreachable. (+2 rules)". The
// result is untrusted text of any length, and is empty only if there are no alerts.
func Title(alerts []*Alert) string {
	if len(alerts) == 0 {
		return ""
	}
	byName := make(map[string][]*Alert, 1)
	for _, a := range alerts {
		byName[a.Name()] = append(byName[a.Name()], a)
	}
	if text := sharedSummary(alerts); text != "" || len(byName) == 1 {
		return cmp.Or(text, alerts[0].Name(), "Unnamed alert")
	}
	lead := slices.MinFunc(alerts, func(a, b *Alert) int {
		return cmp.Or(
			cmp.Compare(ParseSeverity(a.Labels.Get(SeverityLabel)), ParseSeverity(b.Labels.Get(SeverityLabel))),
			cmp.Compare(a.Name(), b.Name()),
		)
	})
	others := "1 rule"
	if len(byName) > 2 {
		others = countOf(len(byName)-1, "rule")
	}
	return Title(byName[lead.Name()]) + " (+" + others + ")"
}

// sharedSummary returns the summary of the alerts if they all have the same, and otherwise "".
func sharedSummary(alerts []*Alert) string {
	text := alerts[0].Summary()
	if slices.ContainsFunc(alerts[1:], func(a *Alert) bool { return a.Summary() != text }) {
		return ""
	}
	return text
}

// Summary returns the summary, message or title annotation, or "" if the alert has none of them.
func (a *Alert) Summary() string {
	for _, name := range []string{"summary", "message", "title"} {
		if text := strings.TrimSpace(a.Annotations.Get(name)); text != "" {
			return text
		}
	}
	return ""
}
