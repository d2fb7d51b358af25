package config

import (
	"maps"
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
)

// checkHeartbeatRoutes checks a valid tocsin.yml against a valid main file.
func (c *checker) checkHeartbeatRoutes() {
	if len(c.extensions.Heartbeats) == 0 {
		return
	}
	tree, err := route.New(c.upstream.Route)
	if err != nil {
		return
	}
	w := c.extWalker
	for i, n := range elements(lookup(w.doc.root, "heartbeats")) {
		// If routing depends on a label listed under "by", the route of the alert cannot be
		// predicted. Warnings covers that case.
		if h := &c.extensions.Heartbeats[i]; !routesBy(tree, h.By) {
			c.checkLossNotified(tree, h, n)
		}
	}
}

// checkLossNotified reports a heartbeat whose loss would notify nobody. Teams' files are not
// considered, because they may be skipped.
func (c *checker) checkLossNotified(tree *route.Tree, h *Heartbeat, at *yaml.Node) {
	lostLabels := map[string]string{"alertname": HeartbeatLost, HeartbeatLabel: h.Name}
	maps.Copy(lostLabels, h.Labels)
	lost := alert.NewLabels(lostLabels)
	routes := tree.Match(lost)
	if !slices.ContainsFunc(routes, func(r *route.Route) bool { return c.notifies(r.Receiver) || c.forwards(r.Receiver) }) {
		d := Defect{kind: unusableSetting, cause: "heartbeat " + h.Name}
		c.addDefect(c.extWalker, at, d, "no one would be notified if this heartbeat is lost: "+
			"%s goes to the receiver %q, which has no integrations; add labels here, or a route for it", lost, routes[0].Receiver)
	}
}

func (c *checker) notifies(receiver string) bool {
	return hasIntegrations(receiverNode(c.walker.doc.root, receiver)) || c.extensions.Receivers[receiver].Rotation != nil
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
