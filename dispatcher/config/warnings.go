package config

import (
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/pkg/labels"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify/render"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Warnings returns the parts of a valid version that cannot work or are probably mistakes. Examples
// are unusable email addresses, unexpanded environment variables, additional YAML documents, errors
// in templates, unreachable routes, and settings in tocsin.yml that have no effect or may
// cause false alerts. They include the teams' files. name is the name to use for the main file.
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
	c.warnReceivers()
	if tree, err := c.mainRoutes(v); err == nil {
		w.warnRoutes(tree.Root())
		c.warnExtensions(tree)
	}
	c.warnPolicies(v.Teams)
	var ofTeams Problems
	receivers := slices.Clone(c.upstream.Receivers)
	for _, f := range v.Teams {
		warnings, teamReceivers := c.teamWarnings(f, v)
		ofTeams = append(ofTeams, warnings...)
		receivers = append(receivers, teamReceivers...)
	}
	c.warnMissingAckLinks(receivers, v.Templates)
	for _, w := range c.walkers() {
		w.warnValues()
	}
	w.reportSecondDocument()
	c.warnTemplates(v.Templates)
	return append(c.resultWith(c.mainDefects), ofTeams...)
}

// warnReceivers reports the warnings about the integrations of the main file or a team's file.
func (c *checker) warnReceivers() {
	c.walker.warnEmailAddresses()
	c.walker.warnBypassedProxies()
	c.warnPayloads()
	c.warnPublicSecrets()
}

// routeLabelUse matches an action that reads a route label, as a field or with the function.
var routeLabelUse = regexp.MustCompile(`\{\{[^}]*(\.RouteLabels|\brouteLabels)\b`)

// warnPublicSecrets reports each key or password that comes from a route label.
func (c *checker) warnPublicSecrets() {
	w := c.walker
	for _, rc := range c.upstream.Receivers {
		for in := range integrationsOf(rc, w.doc.receiver(rc.Name)) {
			for _, text := range render.TextsOf(in.kind, in.conf, false) {
				if text.Secret && routeLabelUse.MatchString(text.Source) {
					w.report(w.locate(in.node, text.Source), "this secret comes from a route label, which anyone who can read the API sees; "+
						"give each secret a receiver of its own")
				}
			}
		}
	}
}

// warnRoutes reports the warnings about the routes of the file, whose root route is given.
func (w *walker) warnRoutes(root *route.Route) {
	w.warnUnreachableRoutes(root, lookup(w.doc.root, "route"))
	w.warnEmptyRecipients(root, lookup(w.doc.root, "route"))
}

// warnValues reports the warnings about single values that the walk has collected.
func (w *walker) warnValues() {
	for _, p := range w.placeholders {
		w.report(p.node, "%s", withKey(p.key, placeholderMessage(p.node, p)))
	}
	w.problems = append(w.problems, w.doc.warnings...)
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
			w.report(to, "this is always empty for the route in line %d, so no mail can be sent; "+
				"add %s to its group_by, or give it another receiver", n.Line, label)
		}
	}
}

// isLiteral reports whether n is a non-empty string that is not a template.
func isLiteral(n *yaml.Node) bool {
	isScalar := n != nil && n.Kind == yaml.ScalarNode
	return isScalar && n.Value != "" && !strings.Contains(n.Value, "{{")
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

// passesOnAllAlerts reports whether one child of r takes all its alerts, or two take opposite halves.
func passesOnAllAlerts(r *route.Route) bool {
	return slices.ContainsFunc(r.Routes, func(child *route.Route) bool {
		return matchesAllAlertsOf(child, r) ||
			slices.ContainsFunc(r.Routes, func(other *route.Route) bool { return negates(other.Matchers, child.Matchers) })
	})
}

// negates reports whether a and b are single matchers, such as team!="db" and team="db".
func negates(a, b labels.Matchers) bool {
	if len(a) != 1 || len(b) != 1 || a[0].Name != b[0].Name || a[0].Value != b[0].Value {
		return false
	}
	return a[0].Type == labels.MatchNotEqual && b[0].Type == labels.MatchEqual ||
		a[0].Type == labels.MatchNotRegexp && b[0].Type == labels.MatchRegexp
}
