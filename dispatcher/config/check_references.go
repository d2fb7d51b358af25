package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	"gopkg.in/yaml.v3"
)

// checkReferences checks that receivers and time intervals have unique names, and that routes refer
// only to names that exist. It also checks the restrictions on the root route.
func (w *walker) checkReferences() {
	receivers := w.uniqueNames([]string{"receivers"}, "receiver")
	intervals := w.uniqueNames([]string{"mute_time_intervals", "time_intervals"}, "time interval")
	_, root := pair(w.doc.root, "route")
	if root == nil || isNull(root) {
		w.report(w.doc.root, "there is no route; add route: with a default receiver:")
		return
	}
	if root.Kind != yaml.MappingNode {
		return
	}
	w.checkRootRoute(root)
	w.checkRouteReferences(root, receivers, intervals)
}

// uniqueNames returns the line of each name in the given top-level lists, and reports duplicates.
func (w *walker) uniqueNames(lists []string, kind string) map[string]int {
	var found []*yaml.Node
	for _, list := range lists {
		for _, e := range elements(lookup(w.doc.root, list)) {
			if name := lookup(e, "name"); name != nil && name.Kind == yaml.ScalarNode && !isNull(name) {
				found = append(found, name)
			}
		}
	}
	slices.SortStableFunc(found, func(a, b *yaml.Node) int { return a.Line - b.Line })
	lines := make(map[string]int)
	for _, name := range found {
		if line, ok := lines[name.Value]; ok {
			w.report(name, "%s %q is already defined in line %d; rename one of them", kind, name.Value, line)
			continue
		}
		lines[name.Value] = name.Line
	}
	return lines
}

// checkRootRoute checks the rules that apply only to the root route.
func (w *walker) checkRootRoute(root *yaml.Node) {
	r := lookup(root, "receiver")
	isMissing := r == nil || isNull(r)
	if isMissing || r.Kind == yaml.ScalarNode && r.Value == "" {
		w.report(root, "the root route needs a receiver for the alerts that match no other route; add receiver:")
	}
	for _, key := range []string{"match", "match_re", "matchers"} {
		if k, v := pair(root, key); k != nil && len(v.Content) > 0 {
			w.report(k, "the root route matches every alert and cannot have %s; move it to a route under routes", key)
		}
	}
	for _, key := range []string{"mute_time_intervals", "active_time_intervals"} {
		if k, v := pair(root, key); k != nil && len(v.Content) > 0 {
			w.report(k, "the root route cannot have %s; move it to a route under routes", key)
		}
	}
	if k, v := pair(root, "continue"); k != nil && decode(v, boolType) == nil && parseBool(v) {
		w.report(k, "the root route cannot have continue, because it has no siblings; remove it")
	}
}

// checkRouteReferences checks the names used in the subtree of r.
func (w *walker) checkRouteReferences(r *yaml.Node, receivers, intervals map[string]int) {
	if name := lookup(r, "receiver"); name != nil {
		w.checkDefined(name, receivers, "receiver")
	}
	for _, key := range []string{"mute_time_intervals", "active_time_intervals"} {
		for _, name := range elements(lookup(r, key)) {
			w.checkDefined(name, intervals, "time interval")
		}
	}
	for _, child := range elements(lookup(r, "routes")) {
		w.checkRouteReferences(child, receivers, intervals)
	}
}

func (w *walker) checkDefined(name *yaml.Node, defined map[string]int, kind string) {
	if !isNonEmptyScalar(name) || w.stopped() {
		return
	}
	if _, ok := defined[name.Value]; !ok {
		w.report(name, "there is no %s %q%s", kind, name.Value, DidYouMean(name.Value, slices.Sorted(maps.Keys(defined))))
	}
}

func isNonEmptyScalar(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && !isNull(n) && n.Value != ""
}

// reservedPrefix starts the names of the route labels that Tocsin itself passes to templates.
const reservedPrefix = "tocsin_"

// checkReservedLabels reports route labels with a reserved name in the subtree of r. routeNode is
// the YAML node that r was parsed from.
func (w *walker) checkReservedLabels(r *amconfig.Route, routeNode *yaml.Node) {
	for name := range r.Labels {
		if strings.HasPrefix(string(name), reservedPrefix) {
			key, _ := pair(lookup(routeNode, "labels"), string(name))
			w.report(cmp.Or(key, routeNode), "route labels that start with %s are reserved; rename %s", reservedPrefix, name)
		}
	}
	for i, child := range r.Routes {
		w.checkReservedLabels(child, entry(routeNode, "routes", i))
	}
}
