package config

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	netmail "net/mail"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// checkReferences checks the names of receivers and time intervals and all references to them, and
// the restrictions on the root route.
func (w *walker) checkReferences() {
	receivers := w.uniqueNames([]string{"receivers"}, "receiver")
	intervals := w.uniqueNames([]string{"mute_time_intervals", "time_intervals"}, "time interval")
	_, root := pair(w.doc.root, "route")
	if root == nil || isNull(root) {
		w.report(w.doc.root, "there is no route; add route: with a receiver: that gets what no other route takes")
		return
	}
	if root.Kind != yaml.MappingNode {
		return
	}
	w.checkRootRoute(root)
	w.checkRouteReferences(root, receivers, intervals)
}

// uniqueNames returns the names of the entries in the given top-level lists, and reports
// duplicates.
func (w *walker) uniqueNames(lists []string, kind string) []string {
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
	var all []string
	for _, name := range found {
		if line, ok := lines[name.Value]; ok {
			w.report(name, "there is a %s %q in line %d already; give this one another name", kind, name.Value, line)
			continue
		}
		lines[name.Value] = name.Line
		all = append(all, name.Value)
	}
	return all
}

// checkRootRoute checks the rules that apply only to the root route.
func (w *walker) checkRootRoute(root *yaml.Node) {
	if r := lookup(root, "receiver"); r == nil || isNull(r) || r.Kind == yaml.ScalarNode && r.Value == "" {
		w.report(root, "the first route needs a receiver; it gets what no other route takes")
	}
	for _, key := range []string{"match", "match_re", "matchers"} {
		if k, v := pair(root, key); k != nil && len(v.Content) > 0 {
			w.report(k, "the first route takes every alert and cannot have %s; put it on a route under routes", key)
		}
	}
	for _, key := range []string{"mute_time_intervals", "active_time_intervals"} {
		if k, v := pair(root, key); k != nil && len(v.Content) > 0 {
			w.report(k, "the first route cannot have %s; put it on a route under routes", key)
		}
	}
	if k, v := pair(root, "continue"); k != nil && decode(v, boolType) == nil && parseBool(v) {
		w.report(k, "the first route cannot have continue; there is nothing beside it to go on to")
	}
}

// checkRouteReferences checks the names used in the subtree of r.
func (w *walker) checkRouteReferences(r *yaml.Node, receivers, intervals []string) {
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

func (w *walker) checkDefined(name *yaml.Node, defined []string, kind string) {
	if name.Kind != yaml.ScalarNode || isNull(name) || name.Value == "" || w.stopped() {
		return
	}
	for _, d := range defined {
		if d == name.Value {
			return
		}
	}
	w.report(name, "there is no %s %q%s", kind, name.Value, didYouMean(name.Value, defined))
}

// warnEmailAddresses reports sender and recipient addresses that can never work. It skips
// templates, whose values depend on the alert.
func (w *walker) warnEmailAddresses() {
	w.warnSender(lookup(lookup(w.doc.root, "global"), "smtp_from"))
	for _, r := range elements(lookup(w.doc.root, "receivers")) {
		for _, c := range elements(lookup(r, "email_configs")) {
			w.warnSender(lookup(c, "from"))
			if to := lookup(c, "to"); isLiteral(to) {
				if _, err := netmail.ParseAddressList(to.Value); err != nil {
					w.report(to, "no mail can be sent to %q (%v): write addresses like a@example.org, b@example.org", to.Value, err)
				}
			}
		}
	}
}

func (w *walker) warnSender(from *yaml.Node) {
	if !isLiteral(from) {
		return
	}
	if _, err := netmail.ParseAddress(from.Value); err != nil {
		w.report(from, "no mail can be sent from %q (%v): write one address, like Alerts <alerts@example.org>", from.Value, err)
	}
}

// isLiteral reports whether n is a non-empty string that is not a template.
func isLiteral(n *yaml.Node) bool {
	return n != nil && n.Kind == yaml.ScalarNode && n.Value != "" && !strings.Contains(n.Value, "{{")
}

// Routes returns the routing tree of a version. The error is a Problems if the version is invalid.
func Routes(v *model.ConfigVersion) (*route.Tree, error) {
	if len(v.Teams) > 0 { // only Load knows which team files are skipped
		loaded, err := Load(v, Options{Elsewhere: true})
		if err != nil {
			return nil, err
		}
		return loaded.Routes, nil
	}
	c := newChecker(MainFile, v.YAML)
	if ps := c.result(); len(ps) > 0 {
		return nil, ps
	}
	tree, err := route.New(c.upstream.Route)
	if err != nil {
		return nil, fmt.Errorf("compile routes: %w", err)
	}
	return tree, nil
}

// LostTemplates reports the template patterns in v that match none of its files but matched some in
// before, the previous version. That usually means that v was read on a machine that lacks a
// directory. name is the file name to use in the problems, and dir is the directory that patterns
// are relative to. before may be nil.
func LostTemplates(name, dir string, v, before *model.ConfigVersion) Problems {
	d, _ := newDocument(name, v.YAML)
	if d == nil || before == nil {
		return nil
	}
	var out Problems
	for _, n := range elements(lookup(d.root, "templates")) {
		if n.Kind != yaml.ScalarNode || countMatches(dir, n.Value, v.Templates) > 0 {
			continue
		}
		if had := countMatches(dir, n.Value, before.Templates); had > 0 {
			out = append(out, d.problem(n, fmt.Sprintf(
				"%s matches no file, but %d in version %d, which runs: copy them to where this file was read; if they are no longer needed, remove this line, too",
				n.Value, had, before.Rev)))
		}
	}
	return out
}

// countMatches returns the number of files that match pattern.
func countMatches(dir, pattern string, files []model.ConfigFile) (n int) {
	from := func(path string) string {
		if filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(dir, path)
	}
	for _, f := range files {
		if ok, err := filepath.Match(from(pattern), from(f.Name)); ok && err == nil {
			n++
		}
	}
	return n
}

// checkRegexpCost reports regular expressions at p that are too expensive to match, before anything
// compiles them. It returns true if the node must not be decoded.
func (w *walker) checkRegexpCost(p place) bool {
	texts := []*yaml.Node{p.node}
	switch deref(p.typ) {
	case matchersType:
		if p.node.Kind == yaml.SequenceNode {
			texts = p.node.Content
		}
	case regexpType:
	default:
		return false
	}
	found := false
	for _, n := range texts {
		work := new(match.Work)
		check := work.AddText
		if deref(p.typ) == regexpType {
			check = work.Add
		}
		if err := check(n.Value); errors.Is(err, match.ErrCostly) {
			w.report(n, "%v", err)
			w.discard(n)
			found = true
		} else if w.work += *work; w.maxWork > 0 && w.work > w.maxWork {
			w.report(n, "the matchers of this file are too costly to match together; use fewer regular expressions, and .* in place of counted repetitions")
			w.gaveUp = true
		}
		if w.stopped() {
			return true
		}
	}
	if found {
		w.discard(p.node)
	}
	return found
}

// The checks in this file compare tocsin.yml with the routes. They reject a proposed version, but
// Load skips them so that an active version still loads.

// minHeartbeatAfter is twice Prometheus's default resend interval.
const minHeartbeatAfter = 2 * time.Minute

// crossCheck checks a valid tocsin.yml against a valid main file.
func (c *checker) crossCheck() {
	tree, err := route.New(c.upstream.Route)
	if c.extWalker == nil || err != nil {
		return
	}
	w := c.extWalker
	for i, n := range elements(lookup(w.doc.root, "heartbeats")) {
		if h := &c.extensions.Heartbeats[i]; !routesBy(tree, h.By) {
			c.checkLossNotified(tree, h, n)
		}
	}
}

// checkLossNotified reports a heartbeat whose loss would notify nobody. Teams' files are not
// considered, because they may be skipped.
func (c *checker) checkLossNotified(tree *route.Tree, h *Heartbeat, at *yaml.Node) {
	set := map[string]string{"alertname": HeartbeatLost, HeartbeatLabel: h.Name}
	maps.Copy(set, h.Labels)
	lost := alert.NewLabels(set)
	routes := tree.Match(lost)
	if !slices.ContainsFunc(routes, func(r *route.Route) bool { return c.notifies(r.Receiver) || c.forwards(r.Receiver) }) {
		c.extWalker.report(at, "no one would be notified of its loss: %s goes to the receiver %q, which has no integrations; add labels here, or a route for it", lost, routes[0].Receiver)
	}
}

func (c *checker) notifies(receiver string) bool {
	return hasIntegrations(receiverNode(c.walker.doc.root, receiver))
}

func (c *checker) forwards(receiver string) bool {
	return c.extensions.Receivers[receiver].Forward != nil
}

// routesBy reports whether any route matches on one of the named labels.
func routesBy(tree *route.Tree, names []string) bool {
	return slices.ContainsFunc(tree.Routes(), func(r *route.Route) bool {
		return slices.ContainsFunc(r.Matchers, func(m *labels.Matcher) bool { return slices.Contains(names, m.Name) })
	})
}

// warnExtensions reports the warnings about tocsin.yml.
func (c *checker) warnExtensions() {
	tree, err := route.New(c.upstream.Route)
	if c.extWalker == nil || len(c.extWalker.problems) > 0 || err != nil {
		return
	}
	w := c.extWalker
	for i, n := range elements(lookup(w.doc.root, "heartbeats")) {
		h := &c.extensions.Heartbeats[i]
		if !h.Matchers.Empty() && h.After < minHeartbeatAfter {
			w.report(lookup(n, "after"), "Prometheus sends an alert again only every minute or two, so this may page for nothing; write 2m or more")
		}
		c.checkLossNotified(tree, h, n) // only a warning if the labels in by can change the route
	}
	routed := c.activeReceivers()
	for name := range c.extensions.Receivers {
		if key, _ := pair(lookup(w.doc.root, "receivers"), name); !routed[name] && c.extensions.Teams.byPrefix(name) == nil {
			w.report(key, "no route leads to the receiver %q, so this has no effect; add a route or remove it", name)
		}
	}
	root := lookup(c.walker.doc.root, "route")
	c.warnForwardOnly(tree.Root(), root)
	if p := c.extensions.Partner; p != nil {
		for _, m := range p.Home.List {
			c.warnMixedGroups(m.Name, tree.Root(), root, root)
		}
	}
}

// warnForwardOnly warns if the last child route forwards and has continue set. Many users expect an
// alert that matches it to also reach the parent's receiver, but it does not.
func (c *checker) warnForwardOnly(r *route.Route, n *yaml.Node) {
	for i, child := range r.Routes {
		at := entry(n, "routes", i)
		if i == len(r.Routes)-1 && child.Continue && c.forwards(child.Receiver) && !c.notifies(child.Receiver) && c.notifies(r.Receiver) {
			c.walker.report(at, "alerts that take this route are forwarded, and %q is not notified; add a route with receiver: %s after it", r.Receiver, r.Receiver)
		}
		c.warnForwardOnly(child, at)
	}
}

// warnMixedGroups warns about routes in the subtree of r whose groups can mix values of a label in
// partner.home. from is the node from which r inherits group_by.
func (c *checker) warnMixedGroups(label string, r *route.Route, n, from *yaml.Node) {
	if slices.ContainsFunc(r.Matchers, func(m *labels.Matcher) bool { return m.Name == label && m.Type == labels.MatchEqual }) {
		return
	}
	if key, _ := pair(n, "group_by"); key != nil {
		from = key
	}
	if !r.GroupByAll && !slices.Contains(r.GroupBy, label) && c.notifies(r.Receiver) {
		c.walker.report(from, "a group can have alerts of this cluster and of its partner, and then both may notify; add %s to group_by", label)
	}
	for i, child := range r.Routes {
		c.warnMixedGroups(label, child, entry(n, "routes", i), from)
	}
}

// secondDocument returns the root of the second YAML document in text, or nil.
func secondDocument(text []byte) *yaml.Node {
	documents := yaml.NewDecoder(bytes.NewReader(text))
	var first, second yaml.Node
	if documents.Decode(&first) == nil && documents.Decode(&second) == nil && len(second.Content) > 0 && !isNull(second.Content[0]) {
		return second.Content[0]
	}
	return nil
}

// rejectInlineExtensions reports a second YAML document that was meant to be tocsin.yml. Any other
// second document is only a warning, because Alertmanager accepts it.
func (w *walker) rejectInlineExtensions(text []byte) {
	n := secondDocument(text)
	for _, key := range append(slices.Collect(maps.Keys(schemaOf(extensionsType).keys)), "tocsin") {
		if value := lookup(n, key); value != nil && (key != "receivers" || value.Kind == yaml.MappingNode) {
			w.report(n, "only the first document of a file is read; move this to %s beside it", ExtensionsFile)
		}
	}
}
