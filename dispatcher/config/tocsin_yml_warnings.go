package config

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// minHeartbeatAfter outlasts one lost post. At its defaults, Prometheus reposts an alert at every second
// evaluation, which is every two minutes.
const minHeartbeatAfter = 5 * time.Minute

// warnExtensions reports the warnings about tocsin.yml.
func (c *checker) warnExtensions(tree *route.Tree) {
	if c.extWalker == nil || len(c.extWalker.problems) > 0 {
		return
	}
	w := c.extWalker
	for i, n := range elements(lookup(w.doc.root, "heartbeats")) {
		h := &c.extensions.Heartbeats[i]
		if !h.Matchers.Empty() && h.After < minHeartbeatAfter {
			w.report(lookup(n, "after"),
				"Prometheus reposts an alert only about every two minutes, so this may cause false alerts; write 5m or more")
		}
		c.checkLossNotified(tree, h, n) // only a warning here, because the labels listed under "by" may select another route
	}
	routed := c.activeReceivers()
	for name := range c.extensions.Receivers {
		if !routed[name] && c.extensions.Teams.byPrefix(name) == nil {
			key, _ := pair(lookup(w.doc.root, "receivers"), name)
			w.report(key, "no route leads to the receiver %q, so this has no effect; add a route or remove it", name)
		}
	}
	root := lookup(c.walker.doc.root, "route")
	c.warnForwardOnly(tree.Root(), root)
	w.warnUnknownGroups(c.extensions.Access)
	if p := c.extensions.Partner; p != nil {
		for _, m := range p.Home.List {
			c.warnMixedGroups(m.Name, tree.Root(), root, root)
		}
	}
}

// warnPolicies warns about policies that do not fit the integrations of their receivers.
func (c *checker) warnPolicies(teamFiles []model.ConfigFile) {
	if c.extWalker == nil {
		return
	}
	roots := map[string]*yaml.Node{"": c.walker.doc.root}
	for _, f := range teamFiles {
		if d, _ := newDocument(TeamFile(f.Name), f.Text); d != nil {
			roots[f.Name] = d.root
		}
	}
	find := func(name string) *yaml.Node {
		team := c.extensions.TeamOf(name)
		return receiverNode(roots[team], strings.TrimPrefix(name, team+"/"))
	}
	for name, p := range c.extensions.Receivers {
		policy := lookup(lookup(c.extWalker.doc.root, "receivers"), name)
		c.warnIgnoredAcks(name, policy, find)
		isLimitedRotation := p.Rotation != nil && p.Limit != nil
		if isLimitedRotation && find(name) != nil && !hasIntegrations(find(name)) {
			key, _ := pair(policy, "limit")
			c.extWalker.report(key, "the rotation %q has no integrations, so this limit has no effect; set limit on its members", name)
		}
	}
}

// warnIgnoredAcks warns if a receiver escalates, and it or one of its members notifies a service with
// acknowledgements of its own. find returns the definition of a receiver.
func (c *checker) warnIgnoredAcks(name string, policy *yaml.Node, find func(string) *yaml.Node) {
	if len(c.extensions.Receivers[name].Escalate) == 0 {
		return
	}
	key, _ := pair(policy, "escalate")
	for _, kind := range catalog.Names() {
		hasIt := func(receiver string) bool { return hasType(find(receiver), kind) }
		if service := catalog.Lookup(kind).AcksIn; service != "" && slices.ContainsFunc(c.extensions.WithMembers(name), hasIt) {
			c.extWalker.report(key, "%q escalates even if somebody acknowledges in %s; "+
				"acknowledge in Tocsin too, or escalate only in that service", name, service)
		}
	}
}

// warnForwardOnly warns if the last child route forwards and has continue set. Many users expect an
// alert that matches it to also reach the parent's receiver, but it does not.
func (c *checker) warnForwardOnly(r *route.Route, n *yaml.Node) {
	for i, child := range r.Routes {
		at := entry(n, "routes", i)
		lastContinues := i == len(r.Routes)-1 && child.Continue
		if lastContinues && c.onlyForwards(child.Receiver) && c.notifies(r.Receiver) {
			c.walker.report(at, "alerts that take this route are forwarded, and %q is not notified; add a route with receiver: %s after it",
				r.Receiver, r.Receiver)
		}
		c.warnForwardOnly(child, at)
	}
}

func (c *checker) onlyForwards(receiver string) bool {
	return c.forwards(receiver) && !c.notifies(receiver)
}

// warnMixedGroups warns about each route in the subtree of r that can put alerts with different
// values of the label into one group. The label is one that partner.home matches on, so such a
// group could belong to both clusters. n is the YAML node of r, and groupBySource is the node from
// which r inherits group_by.
func (c *checker) warnMixedGroups(label string, r *route.Route, n, groupBySource *yaml.Node) {
	if slices.ContainsFunc(r.Matchers, func(m *labels.Matcher) bool { return m.Name == label && m.Type == labels.MatchEqual }) {
		return
	}
	if key, _ := pair(n, "group_by"); key != nil {
		groupBySource = key
	}
	if !r.GroupByAll && !slices.Contains(r.GroupBy, label) && c.notifies(r.Receiver) {
		c.walker.report(groupBySource, "a group can mix alerts of this cluster and its partner, so both may notify; add %s to group_by", label)
	}
	for i, child := range r.Routes {
		c.warnMixedGroups(label, child, entry(n, "routes", i), groupBySource)
	}
}

// warnUnknownGroups reports the grants that name groups if Tocsin never learns anyone's groups. a
// may be nil.
func (w *walker) warnUnknownGroups(a *Access) {
	if a == nil {
		return
	}
	learnsGroups := a.OIDC != nil || a.Proxy != nil && a.Proxy.GroupsHeader != ""
	if learnsGroups {
		return
	}
	for _, grant := range elements(lookup(lookup(w.doc.root, "access"), "grants")) {
		if key, _ := pair(grant, "groups"); key != nil {
			w.report(key, "this grant never matches, because nobody's groups are known; set access.proxy.groups_header, or add access.oidc")
		}
	}
}
