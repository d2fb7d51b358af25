package ui

import (
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/match"
)

// identifyEach returns a search for each wanted alert that finds only this one among all. The search excludes
// each other alert by the first label in which the two differ.
func identifyEach(wanted, all []*alert.Alert) map[*alert.Alert]string {
	id := identifier{differing: describe.DifferingLabels(all), rank: make(map[string]int), searches: make(map[*alert.Alert]string)}
	for i, name := range id.differing {
		id.rank[name] = i
	}
	id.divide(wanted, all, 0, nil)
	return id.searches
}

// identifier holds the state of one call of identifyEach.
type identifier struct {
	// differing names the labels in which the alerts differ, and rank maps those names to their indexes.
	differing []string
	rank      map[string]int
	searches  map[*alert.Alert]string
}

// maxDividingLabels limits the passes over the alerts. The first few labels usually tell all apart, and a pass
// for every label would take quadratic time.
const maxDividingLabels = 4

// divide finds the searches of the wanted alerts, which are among those in alike. All of these agree in the labels
// before the index next. needed holds the indexes of those labels that have excluded an alert.
func (id *identifier) divide(wanted, alike []*alert.Alert, next int, needed []int) {
	if next == min(len(id.differing), maxDividingLabels) {
		for _, a := range wanted {
			id.searches[a] = id.search(a, alike, needed)
		}
		return
	}
	name := id.differing[next]
	wantedBy, alikeBy := make(map[string][]*alert.Alert), make(map[string][]*alert.Alert)
	for _, a := range wanted {
		value := a.Labels.Get(name)
		wantedBy[value] = append(wantedBy[value], a)
	}
	for _, a := range alike {
		if value := a.Labels.Get(name); wantedBy[value] != nil {
			alikeBy[value] = append(alikeBy[value], a)
		}
	}
	for value, part := range alikeBy {
		if len(part) < len(alike) {
			id.divide(wantedBy[value], part, next+1, append(slices.Clip(needed), next))
		} else {
			id.divide(wantedBy[value], part, next+1, needed)
		}
	}
}

// search returns the matchers of a for the labels that are needed so far, and for those that exclude the rest of alike.
func (id *identifier) search(a *alert.Alert, alike []*alert.Alert, neededSoFar []int) string {
	needed := make([]bool, len(id.differing)+1) // the last stands for a itself, which differs in no label
	for _, i := range neededSoFar {
		needed[i] = true
	}
	for _, other := range alike {
		first := len(id.differing)
		for name := range a.Labels.Except(other.Labels) {
			first = min(first, id.rank[name])
		}
		for name := range other.Labels.Except(a.Labels) {
			first = min(first, id.rank[name])
		}
		needed[first] = true
	}
	var matchers []string
	for i, name := range id.differing {
		if needed[i] {
			matchers = append(matchers, match.EqualText(name, a.Labels.Get(name)))
		}
	}
	return strings.Join(matchers, " ")
}
