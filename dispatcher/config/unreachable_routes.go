package config

import (
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/route"
)

// warnUnreachableRoutes reports the routes below r that contradict their parent, or follow a sibling
// which takes all their alerts. n is the YAML node of r.
func (w *walker) warnUnreachableRoutes(r *route.Route, n *yaml.Node) {
	siblings := newSiblingIndex(r.Routes)
	for i, child := range r.Routes {
		if contradicts(r.Matchers, child.Matchers) {
			w.report(entry(n, "routes", i),
				"this route is never reached, because no alert matches both it and its parent; check its indentation and its matchers")
			continue
		}
		j := siblings.firstTakingAllOf(i)
		if j == i {
			w.warnUnreachableRoutes(child, entry(n, "routes", i))
			continue
		}
		even := ""
		if len(r.Routes[j].ActiveTimeIntervals)+len(r.Routes[j].MuteTimeIntervals) > 0 {
			even = ", even while it is muted"
		}
		w.report(entry(n, "routes", i), "this route is never reached, because the route in line %d takes all its alerts%s; "+
			"add continue: true there, or change the order or the matchers",
			entry(n, "routes", j).Line, even)
	}
}

// siblingIndex files each route that ends the search under its rarest matcher, so that thousands of
// siblings need not be compared in pairs. Its lists hold ascending positions in routes.
type siblingIndex struct {
	routes []*route.Route
	// byMatcher has the routes that match everything under the zero key.
	byMatcher map[matcherKey][]int
	// byName repeats the routes whose matcher is no equality, and so can accept any value.
	byName map[string][]int
}

func newSiblingIndex(routes []*route.Route) siblingIndex {
	uses := make(map[matcherKey]int)
	for _, r := range routes {
		for _, m := range r.Matchers {
			uses[keyOfMatcher(m)]++
		}
	}
	x := siblingIndex{routes, make(map[matcherKey][]int), make(map[string][]int)}
	for i, r := range routes {
		if r.Continue {
			continue
		}
		var rarest matcherKey
		for _, m := range r.Matchers {
			if key := keyOfMatcher(m); !matchesAll(m) && (rarest == matcherKey{} || uses[key] < uses[rarest]) {
				rarest = key
			}
		}
		x.byMatcher[rarest] = append(x.byMatcher[rarest], i)
		if rarest.typ != labels.MatchEqual {
			x.byName[rarest.name] = append(x.byName[rarest.name], i)
		}
	}
	return x
}

// firstTakingAllOf returns the position of the first sibling that takes all alerts of route i, or else i.
func (x siblingIndex) firstTakingAllOf(i int) int {
	first := i
	search := func(candidates []int) {
		for _, j := range candidates {
			if j >= first || matchesAllAlertsOf(x.routes[j], x.routes[i]) {
				first = min(first, j)
				return
			}
		}
	}
	search(x.byMatcher[matcherKey{}])
	for _, m := range x.routes[i].Matchers {
		search(x.byMatcher[keyOfMatcher(m)])
		if m.Type == labels.MatchEqual {
			search(x.byName[m.Name])
		}
	}
	return first
}

// matchesAllAlertsOf reports whether r matches every alert that other matches. Except for .*, it does not
// notice that one regular expression includes another.
func matchesAllAlertsOf(r, other *route.Route) bool {
	for _, m := range r.Matchers {
		if !matchesAll(m) && !slices.ContainsFunc(other.Matchers, func(o *labels.Matcher) bool { return implies(o, m) }) {
			return false
		}
	}
	return true
}

func matchesAll(m *labels.Matcher) bool { return m.Type == labels.MatchRegexp && m.Value == ".*" }

// implies reports whether every alert that matches a certainly matches b.
func implies(a, b *labels.Matcher) bool {
	if a.Type == labels.MatchEqual {
		return a.Name == b.Name && b.Matches(a.Value)
	}
	return a.Name == b.Name && a.Type == b.Type && a.Value == b.Value
}

// contradicts reports whether either list requires a label value that the other list excludes.
func contradicts(a, b labels.Matchers) bool {
	excludes := func(m, equal *labels.Matcher) bool {
		return equal.Type == labels.MatchEqual && m.Name == equal.Name && !m.Matches(equal.Value)
	}
	return slices.ContainsFunc(a, func(x *labels.Matcher) bool {
		return slices.ContainsFunc(b, func(y *labels.Matcher) bool { return excludes(x, y) || excludes(y, x) })
	})
}
