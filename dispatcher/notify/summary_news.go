package notify

import (
	"fmt"
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify/render"
	"tocsin/fsm/model"
)

// maxOtherRules is the number of rules that each sentence of news.describeOthers names.
const maxOtherRules = 3

// news divides the alerts of a message by what they mean to its reader. A group often mixes rules,
// and a title about its most severe alert would make a new problem look like a repeat.
type news struct {
	// top holds the alerts that the title is about, and is never empty. rest holds the other firing
	// alerts, and resolved the other resolved ones. Firing alerts are in order of urgency.
	top, rest, resolved []*alert.Alert
	// isNew is set if the receiver does not know the alerts in top, and isOver if they have resolved.
	isNew, isOver bool
	// mostUrgent is the most severe alert that is in top or is not acknowledged. It sets the priority:
	// each message postpones the repeat, so a new warning must not quieten an unanswered page.
	mostUrgent *alert.Alert
}

// findNews puts the alerts on top that are new to the receiver, and of those the ones that are not
// acknowledged. A condition that no alert meets is skipped. all must not be empty.
func findNews(m *Message, all []MessageAlert, b Background) news {
	var firing, resolved []*alert.Alert
	for _, t := range all {
		if t.Resolved {
			resolved = append(resolved, t.Alert)
		} else {
			firing = append(firing, t.Alert)
		}
	}
	if len(firing) == 0 {
		return news{top: resolved, isOver: true}
	}
	isNew := func(a *alert.Alert) bool { return !m.Known.Has(a.Hash) }
	isOpen := func(a *alert.Alert) bool { return !b.isAcked(a, model.MillisOf(m.Now)) }
	top, known := prefer(firing, isNew)
	top, acked := prefer(top, isOpen)

	n := news{
		top: byUrgency(top), rest: byUrgency(slices.Concat(acked, known)), resolved: resolved,
		isNew: isNew(top[0]), mostUrgent: alert.Lead(top),
	}
	for _, a := range known {
		if alert.CompareUrgency(a, n.mostUrgent) < 0 && isOpen(a) {
			n.mostUrgent = a
		}
	}
	return n
}

func (b Background) isAcked(a *alert.Alert, now model.Millis) bool {
	return b.Acks != nil && slices.ContainsFunc(b.Acks(a), func(ack *model.Ack) bool { return ack.Until > now })
}

// prefer separates the alerts that meet a condition from the others. If none does, it prefers all.
func prefer(alerts []*alert.Alert, condition func(*alert.Alert) bool) (preferred, others []*alert.Alert) {
	for _, a := range alerts {
		if condition(a) {
			preferred = append(preferred, a)
		} else {
			others = append(others, a)
		}
	}
	if len(preferred) == 0 {
		return others, nil
	}
	return preferred, others
}

// byUrgency returns the alerts in order of severity, and within a severity by rule.
func byUrgency(alerts []*alert.Alert) []*alert.Alert {
	sorted := slices.Concat(alert.ByRule(alerts)...)
	slices.SortStableFunc(sorted, alert.CompareUrgency)
	return sorted
}

// describeOthers returns sentences about the alerts that the title does not name. A push has no
// list of alerts, so this is all that its reader learns of them.
func (n news) describeOthers() string {
	untitled := alert.ByRule(n.top)[1:]
	resolved := describeRules("Resolved", alert.ByRule(n.resolved))
	var text string
	switch {
	case n.isOver:
		text = describeRules("Also resolved", untitled)
	case n.isNew:
		text = describeRules("Also new", untitled) + resolved
	default:
		text = resolved + describeRules("Also firing", untitled)
	}
	text += describeRules("Still firing", [][]*alert.Alert{n.rest})
	return render.Clean(text, maxTextLen)
}

// describeRules returns a sentence with the titles and locations of the first rules, followed by a
// space. It returns "" if there are no alerts.
func describeRules(heading string, rules [][]*alert.Alert) string {
	if len(rules) == 0 || len(rules[0]) == 0 {
		return ""
	}
	var parts []string
	for _, rule := range rules[:min(len(rules), maxOtherRules)] {
		text := titleOf(rule)
		if where := whereOf(rule); where != "" {
			text += " – " + where
		}
		parts = append(parts, render.TruncateValue(text, maxTitleLen))
	}
	if omitted := len(rules) - len(parts); omitted > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", omitted))
	}
	return heading + ": " + strings.Join(parts, "; ") + ". "
}
