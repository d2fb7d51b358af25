package ui

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/service/why"
)

// problem holds the alerts of one rule and severity, newest first. It is never empty. A group can
// have several problems, and no single title, location or age is true of them all.
type problem []*dispatcher.GroupedAlert

// splitProblems returns the problems among the alerts, starting with that of the newest alert.
func splitProblems(alerts []*dispatcher.GroupedAlert) []problem {
	newestFirst := func(a, b *dispatcher.GroupedAlert) int { return cmp.Compare(b.Alert.StartsAt, a.Alert.StartsAt) }
	var problems []problem
	index := make(map[describe.Rule]int)
	for _, a := range slices.SortedStableFunc(slices.Values(alerts), newestFirst) {
		k := describe.RuleOf(a.Alert)
		if _, known := index[k]; !known {
			index[k] = len(problems)
			problems = append(problems, nil)
		}
		problems[index[k]] = append(problems[index[k]], a)
	}
	return problems
}

// problems returns the problem of the entry's lead alert, and the other ones that its row shows.
func (e entry) problems() (lead problem, others []problem) {
	for _, p := range splitProblems(shownAlerts(e)) {
		if slices.Contains(p, e[0].Lead) {
			lead = p
		} else {
			others = append(others, p)
		}
	}
	return lead, others
}

func (p problem) severity() alert.Severity { return why.SeverityOf(p[0]) }

// headline describes a problem.
type headline struct {
	// Kind is the CSS class of the severity, and Label its name.
	Kind, Label string
	// ShowsLabel is set if Label says more than the sign, as "P1" does.
	ShowsLabel bool
	Title      string
	Where      location
	// Since is the start of the oldest alert.
	Since time.Time
	// Latest is where the problem spread to at LatestAt. It is empty if all alerts started together.
	Latest   location
	LatestAt time.Time
}

// startedTogether is the time within which the starts of alerts count as one event.
const startedTogether = time.Minute

func newHeadline(p problem, where describe.Location) headline {
	alerts := plainAlerts(p)
	h := headline{
		Title: clip(describe.Title(alerts)), Where: newLocation(where),
		Since: alert.Time(alerts[len(alerts)-1].StartsAt), LatestAt: alert.Time(alerts[0].StartsAt),
	}
	h.Kind, h.Label = severityMark(describe.Lead(alerts))
	h.ShowsLabel = !strings.EqualFold(h.Label, severityLabel(p.severity()))
	isOlder := func(a *alert.Alert) bool { return h.LatestAt.Sub(alert.Time(a.StartsAt)) >= startedTogether }
	if n := slices.IndexFunc(alerts, isOlder); n > 0 {
		isKnown := func(part string) bool { return slices.Contains(where, part) }
		h.Latest = newLocation(slices.DeleteFunc(describe.Where(alerts[:n]), isKnown))
	}
	return h
}

// A row lists the newest minOthers of its other problems, and older critical ones up to maxOthers.
const (
	minOthers = 3
	maxOthers = 8
)

// otherHeadlines describes the problems that a row has room for, and counts the alerts of the rest.
func otherHeadlines(others []problem) (headlines []headline, omitted int) {
	var shown []problem
	var rows [][]*alert.Alert
	for i, p := range others {
		isCritical := p.severity() == alert.Critical
		if i < minOthers || isCritical && len(shown) < maxOthers {
			shown = append(shown, p)
			rows = append(rows, plainAlerts(p))
		} else {
			omitted += len(p)
		}
	}
	for i, where := range describe.WhereInFull(rows) {
		headlines = append(headlines, newHeadline(shown[i], where))
	}
	return headlines, omitted
}
