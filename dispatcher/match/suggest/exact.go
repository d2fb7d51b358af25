package suggest

import (
	"maps"
	"regexp"
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Exact returns sets of matchers for a silence that nobody reviews. Unlike those of Matchers, they leave out no
// label, and match no combination of values that the alerts lack. Alerts that differ in only one label share a set.
func Exact(alerts []alert.Labels) (sets [][]*labels.Matcher) {
	listed := widestLabel(alerts)
	var rests []alert.Labels
	values := make(map[model.AlertHash][]string)
	for _, a := range alerts {
		rest := a.Select(func(name string) bool { return name != listed })
		if values[rest.Hash()] == nil {
			rests = append(rests, rest)
		}
		values[rest.Hash()] = append(values[rest.Hash()], a.Get(listed))
	}
	for _, rest := range rests {
		var shared []*labels.Matcher
		for name, value := range rest.All() {
			shared = append(shared, &labels.Matcher{Type: labels.MatchEqual, Name: name, Value: value})
		}
		for _, m := range listMatchers(listed, values[rest.Hash()]) {
			sets = append(sets, append(slices.Clone(shared), m))
		}
	}
	return sets
}

// widestLabel returns the name of the label with the most values, or the last of those.
func widestLabel(alerts []alert.Labels) (widest string) {
	values := make(map[string]map[string]bool)
	for _, a := range alerts {
		for name, value := range a.All() {
			if values[name] == nil {
				values[name] = make(map[string]bool)
			}
			values[name][value] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if len(values[name]) >= len(values[widest]) {
			widest = name
		}
	}
	return widest
}

// listMatchers returns matchers that together list the values, each within maxValueBytes or with a single value.
func listMatchers(name string, values []string) (all []*labels.Matcher) {
	part, size := make(map[string]bool), 0
	for _, value := range values {
		n := len(regexp.QuoteMeta(value)) + len("|")
		if size > 0 && size+n > maxValueBytes {
			all = append(all, matcherForValues(name, part))
			part, size = make(map[string]bool), 0
		}
		part[value] = true
		size += n
	}
	return append(all, matcherForValues(name, part))
}
