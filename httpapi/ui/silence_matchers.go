package ui

import (
	"cmp"
	"context"
	"math/bits"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
)

// selectAlerts splits the firing alerts into selected and unselected alerts. The query can select
// them by group, by alert name or by a search.
func (vb *viewBuilder) selectAlerts(ctx context.Context, q url.Values) (selected, unselected []*dispatcher.GroupedAlert) {
	found := make(map[model.AlertHash]bool)
	selectGroup := func(v *dispatcher.GroupView) {
		for i := range v.Alerts {
			found[v.Alerts[i].Alert.Hash] = true
		}
	}
	for i := range vb.groups {
		v := &vb.groups[i]
		if slices.Contains(q["group"], why.GroupID(v.Receiver, v.LedgerKey)) || slices.Contains(q["alertname"], v.Labels.Get("alertname")) {
			selectGroup(v)
		}
	}
	if a := parseAlertQuery(q); a.IsFiltered() && !q.Has("filter") {
		for _, v := range a.filterByState(a.search(ctx, vb.groups)) {
			selectGroup(&v)
		}
	}
	vb.eachAlert(func(a *dispatcher.GroupedAlert) {
		switch {
		case why.StateOf(a) != why.Firing:
		case found[a.Alert.Hash]:
			selected = append(selected, a)
		default:
			unselected = append(unselected, a)
		}
	})
	return selected, unselected
}

// Limits on the search for matchers.
const (
	// maxCandidates limits the number of labels to combine, because every combination is tried.
	maxCandidates = 8
	// maxValues limits the values that one matcher may list.
	maxValues = 50
)

// minimalMatchers returns matchers that match all selected alerts and as few unselected alerts as
// possible. Among equally good results, it prefers the one with fewer matchers. The matchers always
// include the alert name, so that a different alert on the same host is not silenced by accident.
func minimalMatchers(selected, unselected []*dispatcher.GroupedAlert) []*labels.Matcher {
	t := newMatcherSearch(commonMatchers(selected), unselected)
	var best uint
	bestCost := [3]int{len(unselected) + 1}
	for set := uint(1); set < 1<<len(t.matchers); set++ {
		if t.matchers[0].Name == "alertname" && set&1 == 0 {
			continue
		}
		if cost := t.cost(set); slices.Compare(cost[:], bestCost[:]) < 0 {
			best, bestCost = set, cost
		}
	}
	return t.subset(best)
}

// matcherSearch evaluates combinations of matchers against the alerts that should not match. A
// combination is a bit set with one bit per matcher.
type matcherSearch struct {
	matchers []*labels.Matcher
	// matched holds, for each matcher, a bit set of the alerts that it matches.
	matched [][]uint64
}

func newMatcherSearch(matchers []*labels.Matcher, alerts []*dispatcher.GroupedAlert) *matcherSearch {
	t := &matcherSearch{matchers: matchers, matched: make([][]uint64, len(matchers))}
	for i, m := range matchers {
		t.matched[i] = make([]uint64, len(alerts)/64+1)
		for j, a := range alerts {
			if match.MatchesValue(m, a.Alert.Labels.Get(m.Name)) {
				t.matched[i][j/64] |= 1 << (j % 64)
			}
		}
	}
	return t
}

// cost ranks a combination; lower is better. It returns, in order of importance, the number of
// unselected alerts that match, the number of matchers, and the total length of their values.
func (t *matcherSearch) cost(set uint) [3]int {
	cost := [3]int{0, bits.OnesCount(set)}
	for _, m := range t.subset(set) {
		cost[2] += len(m.Value)
	}
	for word := range t.matched[0] {
		matchedByAll := ^uint64(0)
		for i := range t.matched {
			if set&(1<<i) != 0 {
				matchedByAll &= t.matched[i][word]
			}
		}
		cost[0] += bits.OnesCount64(matchedByAll)
	}
	return cost
}

func (t *matcherSearch) subset(set uint) []*labels.Matcher {
	var out []*labels.Matcher
	for i, m := range t.matchers {
		if set&(1<<i) != 0 {
			out = append(out, m)
		}
	}
	return out
}

// commonMatchers returns a matcher for each label that all the alerts have. The alert name comes
// first, followed by the labels with the fewest distinct values.
func commonMatchers(alerts []*dispatcher.GroupedAlert) []*labels.Matcher {
	values := make(map[string]map[string]bool)
	alertsWithLabel := make(map[string]int)
	for _, a := range alerts {
		for n, v := range a.Alert.Labels.All() {
			if alertsWithLabel[n]++; values[n] == nil {
				values[n] = make(map[string]bool)
			}
			if len(values[n]) <= maxValues {
				values[n][v] = true
			}
		}
	}
	var out []*labels.Matcher
	for n, vs := range values {
		if m := matcherForValues(n, vs); m != nil && alertsWithLabel[n] == len(alerts) && len(vs) <= maxValues && n != alert.SeverityLabel && len(m.Value) <= maxURLBytes {
			out = append(out, m)
		}
	}
	slices.SortFunc(out, func(a, b *labels.Matcher) int {
		return cmp.Or(btoi(b.Name == "alertname")-btoi(a.Name == "alertname"), cmp.Compare(len(values[a.Name]), len(values[b.Name])), cmp.Compare(a.Name, b.Name))
	})
	return out[:min(len(out), maxCandidates)]
}

// matcherForValues returns a matcher for any of the values, or nil if its expression is too long.
func matcherForValues(name string, values map[string]bool) *labels.Matcher {
	var texts []string
	for v := range values {
		texts = append(texts, v)
	}
	if len(texts) == 1 {
		return &labels.Matcher{Type: labels.MatchEqual, Name: name, Value: texts[0]}
	}
	slices.Sort(texts)
	for i := range texts {
		texts[i] = regexp.QuoteMeta(texts[i])
	}
	expression := strings.Join(texts, "|")
	if len(expression) > maxURLBytes { // too long to offer, and label values can be too long to compile
		return nil
	}
	m, err := labels.NewMatcher(labels.MatchRegexp, name, expression)
	if err != nil {
		panic("BUG: compile quoted label values: " + err.Error())
	}
	return m
}
