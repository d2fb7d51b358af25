package alert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Title says what is wrong: the summary of the Lead, or else its name. Alerts of
// several rules are titled after their Lead, as in "Node is unreachable. (+2 rules)". The
// result is untrusted text of any length, and is empty only if there are no alerts.
func Title(alerts []*Alert) string {
	if len(alerts) == 0 {
		return ""
	}
	rules := ByRule(alerts)
	title := cmp.Or(leadSummary(rules[0]), rules[0][0].Name(), "Unnamed alert")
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

// Rule identifies an alerting rule. Rules for a warning and a critical threshold often share a name.
type Rule struct {
	Name     string
	Severity Severity
}

// Rule returns the rule that the alert comes from.
func (a *Alert) Rule() Rule { return Rule{a.Name(), ParseSeverity(a.Labels.Get(SeverityLabel))} }

// ByRule splits the alerts by their Rule, and keeps their order within each. The rule of the Lead is
// first, and the others follow by the same criteria. The result may share memory with alerts.
func ByRule(alerts []*Alert) [][]*Alert {
	if len(alerts) == 0 {
		return nil
	}
	first := alerts[0].Rule()
	if !slices.ContainsFunc(alerts[1:], func(a *Alert) bool { return a.Rule() != first }) {
		return [][]*Alert{alerts}
	}
	byRule := make(map[Rule][]*Alert)
	for _, a := range alerts {
		rule := a.Rule()
		byRule[rule] = append(byRule[rule], a)
	}
	var leads []*Alert
	for _, rule := range byRule {
		leads = append(leads, Lead(rule))
	}
	slices.SortFunc(leads, CompareLeads)
	rules := make([][]*Alert, len(leads))
	for i, lead := range leads {
		rules[i] = byRule[lead.Rule()]
	}
	return rules
}

// leadSummary returns the summary of the Lead. If that is not true of all alerts, it counts the others.
func leadSummary(alerts []*Alert) string {
	text := Lead(alerts).Summary()
	if text != "" && slices.ContainsFunc(alerts, func(a *Alert) bool { return a.Summary() != text }) {
		return fmt.Sprintf("%s, and %d more", strings.TrimSuffix(text, "."), len(alerts)-1)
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
