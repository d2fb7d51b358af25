package config

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
)

// What is wrong with tocsin.yml only together with the routes refuses a proposal.
// Load does not ask: a version that runs is loaded all the same.

// shortestHeartbeat is twice the minute after which Prometheus sends an alert again.
const shortestHeartbeat = 2 * time.Minute

// together checks a valid tocsin.yml against a valid main file.
func (c *check) together() {
	tree, err := route.New(c.upstream.Route)
	if c.second == nil || err != nil {
		return
	}
	w := c.second
	for i, n := range elements(lookup(w.doc.root, "heartbeats")) {
		if h := &c.extensions.Heartbeats[i]; !routesBy(tree, h.By) {
			c.lossReaches(tree, h, n)
		}
	}
}

// lossReaches complains if no one would be notified that a heartbeat is lost. Teams' files do not
// count: they may be left out.
func (c *check) lossReaches(tree *route.Tree, h *Heartbeat, at *yaml.Node) {
	set := map[string]string{"alertname": HeartbeatLost, HeartbeatLabel: h.Name}
	maps.Copy(set, h.Labels)
	lost := alert.NewLabels(set)
	routes := tree.Match(lost)
	if !slices.ContainsFunc(routes, func(r *route.Route) bool { return c.notifies(r.Receiver) || c.forwards(r.Receiver) }) {
		c.second.complain(at, "no one would be notified of its loss: %s goes to the receiver %q, which has no integrations; add labels here, or a route for it", lost, routes[0].Receiver)
	}
}

func (c *check) notifies(receiver string) bool {
	return hasIntegrations(receiverNode(c.walker.doc.root, receiver))
}

func (c *check) forwards(receiver string) bool {
	return c.extensions.Receivers[receiver].Forward != nil
}

// routesBy reports whether a route asks for one of the labels.
func routesBy(tree *route.Tree, names []string) bool {
	return slices.ContainsFunc(tree.Routes(), func(r *route.Route) bool {
		return slices.ContainsFunc(r.Matchers, func(m *labels.Matcher) bool { return slices.Contains(names, m.Name) })
	})
}

// doubts are the warnings about tocsin.yml.
func (c *check) doubts() {
	tree, err := route.New(c.upstream.Route)
	if c.second == nil || len(c.second.problems) > 0 || err != nil {
		return
	}
	w := c.second
	for i, n := range elements(lookup(w.doc.root, "heartbeats")) {
		h := &c.extensions.Heartbeats[i]
		if !h.Matchers.Empty() && h.After < shortestHeartbeat {
			w.complain(lookup(n, "after"), "Prometheus sends an alert again only every minute or two, so this may page for nothing; write 2m or more")
		}
		c.lossReaches(tree, h, n) // only the values of by can lead it elsewhere
	}
	routed := c.routed()
	for name := range c.extensions.Receivers {
		if key, _ := pair(lookup(w.doc.root, "receivers"), name); !routed[name] && c.extensions.Teams.owner(name) == nil {
			w.complain(key, "no route leads to the receiver %q, so this has no effect; add a route or remove it", name)
		}
	}
	root := lookup(c.walker.doc.root, "route")
	c.forwardedOnly(tree.Root(), root)
	if p := c.extensions.Partner; p != nil {
		for _, m := range p.Home.List {
			c.groupsBy(m.Name, tree.Root(), root, root)
		}
	}
}

// forwardedOnly warns of a last route that forwards and has continue: an alert that
// takes it does not fall back to the parent's receiver, as many expect.
func (c *check) forwardedOnly(r *route.Route, n *yaml.Node) {
	for i, child := range r.Routes {
		at := entry(n, "routes", i)
		if i == len(r.Routes)-1 && child.Continue && c.forwards(child.Receiver) && !c.notifies(child.Receiver) && c.notifies(r.Receiver) {
			c.walker.complain(at, "alerts that take this route are forwarded, and %q is not notified; add a route with receiver: %s after it", r.Receiver, r.Receiver)
		}
		c.forwardedOnly(child, at)
	}
}

// groupsBy warns of routes at and below r whose groups can mix values of a label of
// partner.home. from is where r inherits its group_by.
func (c *check) groupsBy(label string, r *route.Route, n, from *yaml.Node) {
	if slices.ContainsFunc(r.Matchers, func(m *labels.Matcher) bool { return m.Name == label && m.Type == labels.MatchEqual }) {
		return
	}
	if key, _ := pair(n, "group_by"); key != nil {
		from = key
	}
	if !r.GroupByAll && !slices.Contains(r.GroupBy, label) && c.notifies(r.Receiver) {
		c.walker.complain(from, "a group can have alerts of this cluster and of its partner, and then both may notify; add %s to group_by", label)
	}
	for i, child := range r.Routes {
		c.groupsBy(label, child, entry(n, "routes", i), from)
	}
}

// secondDocument is what stands behind a line ---; nil if nothing does.
func secondDocument(text []byte) *yaml.Node {
	documents := yaml.NewDecoder(bytes.NewReader(text))
	var first, second yaml.Node
	if documents.Decode(&first) == nil && documents.Decode(&second) == nil && len(second.Content) > 0 && !isNull(second.Content[0]) {
		return second.Content[0]
	}
	return nil
}

// misplaced complains of a second document that was meant to be tocsin.yml. Any other is
// only a warning, because Alertmanager runs such a file.
func (w *walker) misplaced(text []byte) {
	n := secondDocument(text)
	for _, key := range append(slices.Collect(maps.Keys(shapeOf(extensionsType).keys)), "tocsin") {
		if value := lookup(n, key); value != nil && (key != "receivers" || value.Kind == yaml.MappingNode) {
			w.complain(n, "only the first document of a file is read; move this to %s beside it", ExtensionsFile)
		}
	}
}
