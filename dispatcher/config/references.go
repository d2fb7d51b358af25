package config

import (
	"errors"
	"fmt"
	netmail "net/mail"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// references checks what one part of a configuration says about another: the
// names of receivers and time intervals, and what the root route may not have.
func (w *walker) references() {
	receivers := w.names([]string{"receivers"}, "receiver")
	intervals := w.names([]string{"mute_time_intervals", "time_intervals"}, "time interval")
	_, root := pair(w.doc.root, "route")
	if root == nil || isNull(root) {
		w.complain(w.doc.root, "there is no route; add route: with a receiver: that gets what no other route takes")
		return
	}
	if root.Kind != yaml.MappingNode {
		return
	}
	w.rootRoute(root)
	w.route(root, receivers, intervals)
}

// names are the names of the entries of some top-level lists. Two entries of
// one kind may not have the same.
func (w *walker) names(lists []string, kind string) []string {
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
			w.complain(name, "there is a %s %q in line %d already; give this one another name", kind, name.Value, line)
			continue
		}
		lines[name.Value] = name.Line
		all = append(all, name.Value)
	}
	return all
}

// rootRoute checks what holds for the first route only.
func (w *walker) rootRoute(root *yaml.Node) {
	if r := lookup(root, "receiver"); r == nil || isNull(r) || r.Kind == yaml.ScalarNode && r.Value == "" {
		w.complain(root, "the first route needs a receiver; it gets what no other route takes")
	}
	for _, key := range []string{"match", "match_re", "matchers"} {
		if k, v := pair(root, key); k != nil && len(v.Content) > 0 {
			w.complain(k, "the first route takes every alert and cannot have %s; put it on a route under routes", key)
		}
	}
	for _, key := range []string{"mute_time_intervals", "active_time_intervals"} {
		if k, v := pair(root, key); k != nil && len(v.Content) > 0 {
			w.complain(k, "the first route cannot have %s; put it on a route under routes", key)
		}
	}
	if k, v := pair(root, "continue"); k != nil && decode(v, boolType) == nil && truth(v) {
		w.complain(k, "the first route cannot have continue; there is nothing beside it to go on to")
	}
}

// route checks the names that a route and those below it use.
func (w *walker) route(r *yaml.Node, receivers, intervals []string) {
	if name := lookup(r, "receiver"); name != nil {
		w.known(name, receivers, "receiver")
	}
	for _, key := range []string{"mute_time_intervals", "active_time_intervals"} {
		for _, name := range elements(lookup(r, key)) {
			w.known(name, intervals, "time interval")
		}
	}
	for _, child := range elements(lookup(r, "routes")) {
		w.route(child, receivers, intervals)
	}
}

func (w *walker) known(name *yaml.Node, defined []string, kind string) {
	if name.Kind != yaml.ScalarNode || isNull(name) || name.Value == "" {
		return
	}
	for _, d := range defined {
		if d == name.Value {
			return
		}
	}
	w.complain(name, "there is no %s %q%s", kind, name.Value, didYouMean(name.Value, defined))
}

// addresses complains of mail addresses to which, or from which, nothing can ever be
// sent. Templates are not looked at, because only an alert shows what they become.
func (w *walker) addresses() {
	w.sender(lookup(lookup(w.doc.root, "global"), "smtp_from"))
	for _, r := range elements(lookup(w.doc.root, "receivers")) {
		for _, c := range elements(lookup(r, "email_configs")) {
			w.sender(lookup(c, "from"))
			if to := lookup(c, "to"); isFixed(to) {
				if _, err := netmail.ParseAddressList(to.Value); err != nil {
					w.complain(to, "no mail can be sent to %q (%v): write addresses like a@example.org, b@example.org", to.Value, err)
				}
			}
		}
	}
}

func (w *walker) sender(from *yaml.Node) {
	if !isFixed(from) {
		return
	}
	if _, err := netmail.ParseAddress(from.Value); err != nil {
		w.complain(from, "no mail can be sent from %q (%v): write one address, like Alerts <alerts@example.org>", from.Value, err)
	}
}

// isFixed reports whether a text is there and no template.
func isFixed(n *yaml.Node) bool {
	return n != nil && n.Kind == yaml.ScalarNode && n.Value != "" && !strings.Contains(n.Value, "{{")
}

// Routes is the routing tree of a version. The
// error is Problems if the version is not valid.
func Routes(v *model.ConfigVersion) (*route.Tree, error) {
	if len(v.Teams) > 0 { // only loading shows which of them are left out
		loaded, err := Load(v, Options{Elsewhere: true})
		if err != nil {
			return nil, err
		}
		return loaded.Routes, nil
	}
	c := newCheck(MainFile, v.YAML)
	if ps := c.result(); len(ps) > 0 {
		return nil, ps
	}
	tree, err := route.New(c.upstream.Route)
	if err != nil {
		return nil, fmt.Errorf("compile routes: %w", err)
	}
	return tree, nil
}

// LostTemplates are the patterns of templates in v that match none of its files, but
// some of the version before: the machine that v was read on lacks a folder. name is
// that of the file in the problems, dir its folder, from which patterns start. before
// may be nil.
func LostTemplates(name, dir string, v, before *model.ConfigVersion) Problems {
	d, _ := newDocument(name, v.YAML)
	if d == nil || before == nil {
		return nil
	}
	var out Problems
	for _, n := range elements(lookup(d.root, "templates")) {
		if n.Kind != yaml.ScalarNode || matching(dir, n.Value, v.Templates) > 0 {
			continue
		}
		if had := matching(dir, n.Value, before.Templates); had > 0 {
			out = append(out, d.problem(n, fmt.Sprintf(
				"%s matches no file, but %d in version %d, which runs: copy them to where this file was read; if they are no longer needed, remove this line, too",
				n.Value, had, before.Rev)))
		}
	}
	return out
}

// matching counts the templates that a pattern finds.
func matching(dir, pattern string, files []model.ConfigFile) (n int) {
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

// costly complains of regular expressions that take too long to match, before
// anything compiles them.
func (w *walker) costly(p place) bool {
	texts := []*yaml.Node{p.node}
	switch base(p.typ) {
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
		if base(p.typ) == regexpType {
			check = work.Add
		}
		if err := check(n.Value); errors.Is(err, match.ErrCostly) {
			w.complain(n, "%v", err)
			w.give(n)
			found = true
		}
	}
	if found {
		w.give(p.node)
	}
	return found
}
