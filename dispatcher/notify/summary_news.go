package notify

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/notify/render"
	"tocsin/fsm/model"
)

// maxOtherRules is the number of rules that each sentence of news.describe names.
const maxOtherRules = 3

// news divides the alerts of a message by what they mean to its reader. A group often mixes rules,
// and a title about its most severe alert would make a new problem look like a repeat.
type news struct {
	kind newsKind
	// top holds the alerts that the title is about, and is never empty. rest holds the other firing
	// alerts, and resolved the other resolved ones.
	top, rest, resolved []*alert.Alert
	// outdated holds the alerts that would be on top, had they not ended before the delivery. If no
	// live alert takes their place, they stay on top, and mayBeOver is set. A message never says that
	// they are over: if one returns before the next tick, no correction follows.
	outdated  []*alert.Alert
	mayBeOver bool
	// mostUrgent is the most severe alert that needs attention, or nil. It sets the priority: each
	// message postpones the repeat, so a new warning must not quieten an unanswered page.
	mostUrgent *alert.Alert
}

// newsKind says why alerts are at the top of a message.
type newsKind uint8

const (
	newAlerts newsKind = iota
	knownAlerts
	someResolved
	allResolved
)

// findNews puts the resolved alerts on top if they are the reason for the message. Otherwise it takes
// those that are new to the receiver, of those the live ones, and of those the ones that are not
// acknowledged. It skips a condition that no alert meets. all must not be empty.
func findNews(m *Message, all []MessageAlert, b Background) news {
	var firing, resolved []*alert.Alert
	isOutdated := make(map[*alert.Alert]bool)
	for _, t := range all {
		if t.Outdated {
			isOutdated[t.Alert] = true
		}
		if t.Resolved {
			resolved = append(resolved, t.Alert)
		} else {
			firing = append(firing, t.Alert)
		}
	}
	isNew := func(a *alert.Alert) bool { return !m.Known.Has(a.Hash) }
	isLive := func(a *alert.Alert) bool { return !isOutdated[a] }
	isOpen := func(a *alert.Alert) bool { return !b.isAcked(a, model.MillisOf(m.Now)) }

	var n news
	switch {
	case len(firing) == 0:
		n = news{kind: allResolved, top: resolved}
	case m.Reason == model.ReasonSomeResolved && len(resolved) > 0:
		n = news{kind: someResolved, top: resolved, rest: firing}
	default:
		fresh, known := prefer(firing, isNew)
		live, outdated := prefer(fresh, isLive)
		top, acked := prefer(live, isOpen)
		n = news{
			kind: knownAlerts, top: top, rest: slices.Concat(acked, known), resolved: resolved,
			outdated: outdated, mayBeOver: !isLive(top[0]), mostUrgent: describe.Lead(top),
		}
		if isNew(top[0]) {
			n.kind = newAlerts
		}
	}
	// An alert that is not on top still sets the priority, unless it is acknowledged.
	for _, a := range slices.Concat(n.rest, n.outdated) {
		isMoreUrgent := n.mostUrgent == nil || alert.CompareUrgency(a, n.mostUrgent) < 0
		if isMoreUrgent && isOpen(a) {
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

// isGood reports whether the alerts on top have resolved.
func (n news) isGood() bool { return n.kind == someResolved || n.kind == allResolved }

// listed returns the firing alerts, starting with the news. If none fires, it returns the resolved ones.
func (n news) listed() []*alert.Alert {
	rules := append(describe.ByRule(n.rest), describe.ByRule(n.outdated)...)
	if n.kind != someResolved {
		rules = append(describe.ByRule(n.top), rules...)
	}
	return slices.Concat(rules...)
}

// severity returns the value of summary.severity.
func (n news) severity() string {
	switch {
	case n.kind == allResolved:
		return "resolved"
	case n.mostUrgent == nil:
		return alert.Info.String()
	default:
		return n.mostUrgent.Labels.Severity().String()
	}
}

// title returns the title of the alerts on top. An SMS or a subject has no further line, so it also
// mentions an unacknowledged critical alert that they displace.
func (n news) title() string {
	isCritical := n.mostUrgent != nil && n.mostUrgent.Labels.Severity() == alert.Critical
	if isCritical && !slices.Contains(n.top, n.mostUrgent) {
		return titleOf(n.top) + " (+ earlier critical)"
	}
	return titleOf(n.top)
}

// describe returns the location of the title's rule, and sentences about the other rules. A push has
// no list of alerts, so those are all that its reader learns of them.
func (n news) describe(groupLabels alert.Labels) (where describe.Location, others string) {
	var also string
	switch n.kind {
	case newAlerts:
		also = "Also new"
	case knownAlerts:
		also = "Also firing"
	default:
		also = "Also resolved"
	}
	top := describe.ByRule(n.top)
	resolved := describe.ByRule(n.resolved)
	rest := describe.ByRule(n.rest)
	outdated := describe.ByRule(n.outdated)
	// Together, so that a second certificate does not read like the first.
	locations := describe.WhereEach(slices.Concat(top, resolved, rest, outdated), slices.Collect(maps.Keys(groupLabels.Map()))...)

	others = describeRules(also, top[1:], locations[1:]) +
		describeRules("Delayed, may be over", outdated, locations[len(locations)-len(outdated):]) +
		describeRules("Resolved", resolved, locations[len(top):]) +
		describeRules("Still firing", rest, locations[len(top)+len(resolved):])
	if n.mayBeOver {
		others = "This notification was delayed. " + others
	}
	return locations[0], render.Clean(others, maxTextLen)
}

// describeRules returns a sentence about the first rules, followed by a space, or "" if there are none.
func describeRules(heading string, rules [][]*alert.Alert, locations []describe.Location) string {
	if len(rules) == 0 {
		return ""
	}
	var parts []string
	for i, rule := range rules[:min(len(rules), maxOtherRules)] {
		text := render.TruncateValue(titleOf(rule), maxRestLen)
		if lead := describe.Lead(rule); lead.Labels.Severity() == alert.Other && lead.SeverityWord() != "" {
			text = "[" + stateOf(lead) + "] " + text // it may be worse than the alert in the title
		}
		if where := locationText(locations[i]); where != "" {
			text += " – " + where
		}
		parts = append(parts, render.TruncateValue(text, max(maxTitleLen, maxWhereLen/len(rules))))
	}
	if omitted := len(rules) - len(parts); omitted > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", omitted))
	}
	return heading + ": " + strings.Join(parts, "; ") + ". "
}
