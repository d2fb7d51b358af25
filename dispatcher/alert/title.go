package alert

import (
	"cmp"
	"slices"
	"strings"
)

// Title says what is wrong: the summary that the alerts share, or else their name. Alerts of
// several rules are titled after their Lead, as in "Node is unreachable. (+2 rules)". The
// result is untrusted text of any length, and is empty only if there are no alerts.
func Title(alerts []*Alert) string {
	if len(alerts) == 0 {
		return ""
	}
	rules := ByRule(alerts)
	title := cmp.Or(sharedSummary(rules[0]), rules[0][0].Name(), "Unnamed alert")
	switch others := len(rules) - 1; others {
	case 0:
		return title
	case 1:
		return title + " (+1 rule)"
	default:
		return title + " (+" + countOf(others, "rule") + ")"
	}
}

// Lead returns the alert that represents the others: the newest of the most severe. Title and Where
// describe its rule. There must be at least one alert.
func Lead(alerts []*Alert) *Alert {
	return slices.MinFunc(alerts, func(a, b *Alert) int { return cmp.Or(CompareLeads(a, b), cmp.Compare(a.Hash, b.Hash)) })
}

// CompareLeads orders alerts by urgency, then newest first, and then by name.
func CompareLeads(a, b *Alert) int {
	return cmp.Or(CompareUrgency(a, b), cmp.Compare(b.StartsAt, a.StartsAt), cmp.Compare(a.Name(), b.Name()))
}

// ByRule splits the alerts by their name, unless they all have the same summary. The rule of the
// Lead is first, and the others follow by the same criteria. The result may share memory with
// alerts, and has one empty rule if there are no alerts.
func ByRule(alerts []*Alert) [][]*Alert {
	isMixed := slices.ContainsFunc(alerts, func(a *Alert) bool { return a.Name() != alerts[0].Name() })
	if !isMixed || sharedSummary(alerts) != "" {
		return [][]*Alert{alerts}
	}
	byName := make(map[string][]*Alert)
	for _, a := range alerts {
		byName[a.Name()] = append(byName[a.Name()], a)
	}
	var leads []*Alert
	for _, rule := range byName {
		leads = append(leads, Lead(rule))
	}
	slices.SortFunc(leads, CompareLeads)
	rules := make([][]*Alert, len(leads))
	for i, lead := range leads {
		rules[i] = byName[lead.Name()]
	}
	return rules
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
