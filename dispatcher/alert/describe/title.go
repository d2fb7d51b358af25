package describe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
)

// Title says what is wrong: the summary of the Lead, or else its name. Alerts of
// several rules are titled after their Lead, as in "Node is unreachable. (+2 rules)". The
// result is untrusted text of any length, and is empty only if there are no alerts.
func Title(alerts []*alert.Alert) string {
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
func Lead(alerts []*alert.Alert) *alert.Alert {
	return slices.MinFunc(alerts, func(a, b *alert.Alert) int { return cmp.Or(CompareLeads(a, b), cmp.Compare(a.Hash, b.Hash)) })
}

// CompareLeads orders alerts by urgency, then newest first, and then by name.
func CompareLeads(a, b *alert.Alert) int {
	if order := cmp.Or(alert.CompareUrgency(a, b), cmp.Compare(b.StartsAt, a.StartsAt)); order != 0 {
		return order
	}
	return cmp.Compare(a.Name(), b.Name())
}

// Rule identifies an alerting rule. Rules for a warning and a critical threshold often share a name.
type Rule struct {
	Name     string
	Severity alert.Severity
}

// RuleOf returns the rule that the alert comes from.
func RuleOf(a *alert.Alert) Rule {
	return Rule{a.Name(), a.Labels.Severity()}
}

// ByRule splits the alerts by their Rule, and keeps their order within each. The rule of the Lead is
// first, and the others follow by the same criteria. The result may share memory with alerts.
func ByRule(alerts []*alert.Alert) [][]*alert.Alert {
	if len(alerts) == 0 {
		return nil
	}
	first := RuleOf(alerts[0])
	if !slices.ContainsFunc(alerts[1:], func(a *alert.Alert) bool { return RuleOf(a) != first }) {
		return [][]*alert.Alert{alerts}
	}
	byRule := make(map[Rule][]*alert.Alert)
	for _, a := range alerts {
		rule := RuleOf(a)
		byRule[rule] = append(byRule[rule], a)
	}
	var leads []*alert.Alert
	for _, rule := range byRule {
		leads = append(leads, Lead(rule))
	}
	slices.SortFunc(leads, CompareLeads)
	rules := make([][]*alert.Alert, len(leads))
	for i, lead := range leads {
		rules[i] = byRule[RuleOf(lead)]
	}
	return rules
}

// leadSummary returns the summary of the Lead. If that is not true of all alerts, it counts the others.
func leadSummary(alerts []*alert.Alert) string {
	text := Summary(Lead(alerts))
	if text != "" && slices.ContainsFunc(alerts, func(a *alert.Alert) bool { return Summary(a) != text }) {
		return fmt.Sprintf("%s, and %d more", strings.TrimSuffix(text, "."), len(alerts)-1)
	}
	return text
}

// Summary returns the summary, message or title annotation, or "" if the alert has none of them.
func Summary(a *alert.Alert) string {
	for _, name := range []string{"summary", "message", "title"} {
		if text := strings.TrimSpace(a.Annotations.Get(name)); text != "" {
			return text
		}
	}
	return ""
}

// Join returns a Title and its location in one line.
func Join(title, where string) string {
	if title == "" || where == "" {
		return title + where
	}
	return title + Separator(title) + where
}

// Separator returns the text between a Title and its location. After the count of a title, a space would
// read as in "and 14 more 15 hosts".
func Separator(title string) string {
	if strings.HasSuffix(title, " more") {
		return " · "
	}
	return " "
}
