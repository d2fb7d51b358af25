package config

import (
	"maps"
	netmail "net/mail"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify/email"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Warnings returns the parts of a valid version that cannot work or are probably mistakes. Examples
// are unusable email addresses, unexpanded environment variables, additional YAML documents, errors
// in templates, unreachable routes, and settings in tocsin.yml that have no effect or may
// cause false alerts. name is the file name to use in the warnings.
func Warnings(name string, v *model.ConfigVersion) Problems {
	c := newChecker(name, v.YAML)
	if c.upstream == nil {
		return nil
	}
	c.checkVersionFiles(v, Options{})
	return c.warnings(v)
}

// warnings returns the warnings about v, whose files c has checked.
func (c *checker) warnings(v *model.ConfigVersion) Problems {
	w := c.walker
	w.warnEmailAddresses()
	w.warnBypassedProxies()
	c.warnPayloads()
	if tree, err := c.mainRoutes(v); err == nil {
		w.warnUnreachableRoutes(tree.Root(), lookup(w.doc.root, "route"))
		w.warnEmptyRecipients(tree.Root(), lookup(w.doc.root, "route"))
		c.warnExtensions(tree)
	}
	c.warnPolicies(v.Teams)
	c.warnMissingAckLinks(v.Templates)
	for _, w := range c.walkers() {
		for _, p := range w.placeholders {
			w.report(p.node, "%s", withKey(p.key, placeholderMessage(p.node, p)))
		}
		w.problems = append(w.problems, w.doc.warnings...)
	}
	w.reportSecondDocument()
	w.problems = append(w.problems, w.doc.hiddenByMerge...)
	c.warnUnusedTemplates(v.Templates)
	return c.resultWith(c.mainDefects)
}

// mainRoutes returns the routing tree of the main file. Only tocsin.yml makes the compiled one differ.
func (c *checker) mainRoutes(v *model.ConfigVersion) (*route.Tree, error) {
	if c.built != nil && len(v.Tocsin) == 0 {
		return c.built.Routes, nil
	}
	return route.New(c.upstream.Route)
}

// reportSecondDocument reports a second YAML document in the file.
func (w *walker) reportSecondDocument() {
	if n := w.doc.second; n != nil {
		w.report(n, "everything from here on is ignored, because only the first YAML document is read; remove the --- line above")
	}
}

// warnEmailAddresses reports sender and recipient addresses that can never work. It skips
// templates, whose values depend on the alert.
func (w *walker) warnEmailAddresses() {
	w.warnSender(lookup(lookup(w.doc.root, "global"), "smtp_from"))
	for _, r := range elements(lookup(w.doc.root, "receivers")) {
		for _, c := range elements(lookup(r, "email_configs")) {
			w.warnSender(lookup(c, "from"))
			if to := lookup(c, "to"); isLiteral(to) {
				if _, err := netmail.ParseAddressList(email.Unfold(to.Value)); err != nil {
					w.report(to, "no mail can be sent to %q (%v): write addresses like a@example.org, b@example.org", to.Value, err)
				}
			}
		}
	}
}

func (w *walker) warnSender(sender *yaml.Node) {
	if !isLiteral(sender) {
		return
	}
	if _, err := netmail.ParseAddress(email.Unfold(sender.Value)); err != nil {
		w.report(sender, "no mail can be sent from %q (%v): write one address, like Alerts <alerts@example.org>", sender.Value, err)
	}
}

// connectorURL matches the URL of an Office 365 connector.
var connectorURL = regexp.MustCompile(`(?i)^https://([\w-]+\.webhook\.office|outlook\.office(365)?)\.com[:/]`)

// warnRetiredConnector reports a webhook_url that leads to an Office 365 connector.
func (w *walker) warnRetiredConnector(p position) {
	if p.key == "webhook_url" && connectorURL.MatchString(p.node.Value) {
		w.doc.warnings = append(w.doc.warnings, w.doc.problem(p.node,
			"webhook_url: Microsoft has retired Office 365 connectors; create a workflow in Teams, and use its URL in msteamsv2_configs"))
	}
}

// onlyGroupLabel matches a template that prints one group label and nothing else, such as
// {{ .GroupLabels.owner }} or {{ index .GroupLabels "owner" }}. One of its groups captures the name.
var onlyGroupLabel = regexp.MustCompile(`^\s*\{\{-?\s*(?:\$?\.GroupLabels\.(\w+)|index\s+\$?\.GroupLabels\s+"([^"\\]+)")\s*-?\}\}\s*$`)

// warnEmptyRecipients reports each mail recipient that is a label by which a route in the subtree of r does
// not group. n is the YAML node of r.
func (w *walker) warnEmptyRecipients(r *route.Route, n *yaml.Node) {
	for i, child := range r.Routes {
		w.warnEmptyRecipients(child, entry(n, "routes", i))
	}
	if r.GroupByAll {
		return
	}
	for _, mail := range elements(lookup(w.doc.receiver(r.Receiver), "email_configs")) {
		to := lookup(mail, "to")
		m := onlyGroupLabel.FindStringSubmatch(valueOf[string](to))
		if m == nil {
			continue
		}
		if label := m[1] + m[2]; !slices.Contains(r.GroupBy, label) && !passesOnAllAlerts(r) {
			w.report(to, "this is always empty for the route in line %d, so no mail can be sent; add %s to its group_by, or give it another receiver", n.Line, label)
		}
	}
}

// passesOnAllAlerts reports whether one child of r takes all its alerts, or two take opposite halves.
func passesOnAllAlerts(r *route.Route) bool {
	return slices.ContainsFunc(r.Routes, func(child *route.Route) bool {
		return matchesAllAlertsOf(child, r) || slices.ContainsFunc(r.Routes, func(other *route.Route) bool { return negates(other.Matchers, child.Matchers) })
	})
}

// negates reports whether a and b are single matchers, such as team!="db" and team="db".
func negates(a, b labels.Matchers) bool {
	if len(a) != 1 || len(b) != 1 || a[0].Name != b[0].Name || a[0].Value != b[0].Value {
		return false
	}
	return a[0].Type == labels.MatchNotEqual && b[0].Type == labels.MatchEqual || a[0].Type == labels.MatchNotRegexp && b[0].Type == labels.MatchRegexp
}

// isLiteral reports whether n is a non-empty string that is not a template.
func isLiteral(n *yaml.Node) bool {
	isScalar := n != nil && n.Kind == yaml.ScalarNode
	return isScalar && n.Value != "" && !strings.Contains(n.Value, "{{")
}

// minHeartbeatAfter outlasts one lost post. At its defaults, Prometheus resends an alert at every second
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
			w.report(lookup(n, "after"), "Prometheus resends an alert only about every two minutes, so this may cause false alerts; write 5m or more")
		}
		c.checkLossNotified(tree, h, n) // only a warning here, because the labels listed under "by" may select another route
	}
	routed := c.activeReceivers()
	for name := range c.extensions.Receivers {
		if key, _ := pair(lookup(w.doc.root, "receivers"), name); !routed[name] && c.extensions.Teams.byPrefix(name) == nil {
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

// ackServices names the integration types of services that have their own acknowledgements.
var ackServices = map[string]string{"pagerduty": "PagerDuty", "opsgenie": "Opsgenie"}

// warnIgnoredAcks warns if a receiver escalates, and it or one of its members notifies PagerDuty or
// Opsgenie. find returns the definition of a receiver.
func (c *checker) warnIgnoredAcks(name string, policy *yaml.Node, find func(string) *yaml.Node) {
	if len(c.extensions.Receivers[name].Escalate) == 0 {
		return
	}
	key, _ := pair(policy, "escalate")
	for _, kind := range slices.Sorted(maps.Keys(ackServices)) {
		if slices.ContainsFunc(c.extensions.WithMembers(name), func(receiver string) bool { return hasType(find(receiver), kind) }) {
			c.extWalker.report(key, "%q escalates even if somebody acknowledges in %s; acknowledge in Tocsin too, or escalate only in that service", name, ackServices[kind])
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
			c.walker.report(at, "alerts that take this route are forwarded, and %q is not notified; add a route with receiver: %s after it", r.Receiver, r.Receiver)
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

// warnBypassedProxies warns about requests that would bypass a configured proxy, and so fail on a
// network without direct access. As in Alertmanager, that happens in two ways: an integration's
// http_config replaces the global one entirely, and OAuth 2.0 token requests have their own proxy
// settings.
func (w *walker) warnBypassedProxies() {
	const optOut = "or set proxy_from_environment: false to connect directly"
	checkOAuth2 := func(client *yaml.Node) {
		if key, oauth2 := pair(client, "oauth2"); usesProxy(client) && !mentionsProxy(oauth2) && key != nil {
			w.report(key, "token requests do not use the proxy of this http_config; repeat proxy_url under oauth2, "+optOut)
		}
	}
	global := lookup(lookup(w.doc.root, "global"), "http_config")
	checkOAuth2(global)
	for _, receiver := range elements(lookup(w.doc.root, "receivers")) {
		for i := 0; i+1 < len(receiver.Content); i += 2 {
			if _, ok := integrationKey(receiver.Content[i].Value); !ok {
				continue
			}
			for _, integration := range elements(receiver.Content[i+1]) {
				key, client := pair(integration, "http_config")
				replacesGlobal := key != nil && client.Kind == yaml.MappingNode
				if replacesGlobal && usesProxy(global) && !mentionsProxy(client) {
					w.report(key, "this http_config replaces the global one, so requests do not use its proxy; repeat proxy_url here, "+optOut)
				}
				checkOAuth2(client)
			}
		}
	}
}

func usesProxy(client *yaml.Node) bool {
	url, env := lookup(client, "proxy_url"), lookup(client, "proxy_from_environment")
	hasURL := url != nil && url.Value != "" && url.Tag != "!!null"
	fromEnvironment := env != nil && slices.Contains([]string{"true", "yes", "on"}, strings.ToLower(env.Value))
	return hasURL || fromEnvironment
}

// mentionsProxy reports whether an http_config explicitly enables or disables a proxy.
func mentionsProxy(client *yaml.Node) bool {
	return lookup(client, "proxy_url") != nil || lookup(client, "proxy_from_environment") != nil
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
