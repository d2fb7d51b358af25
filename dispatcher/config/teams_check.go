package config

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/pkg/labels"
	prommodel "github.com/prometheus/common/model"
	"gopkg.in/yaml.v3"
)

// The author of a team's file chooses where its receivers send notifications, and so could have any
// value that the file can reach sent to their own server. The file must therefore have no access to
// anything that isn't the team's. It is parsed without the global settings of the main file, and may not
// use a node's environment or cloud identity. teams_secrets.go and teams_mail.go have what an admin can allow.

// maxTeamBytes limits the size of a team's file.
const maxTeamBytes = 128 << 10

// teamSections are the top-level keys allowed in a team's file.
var teamSections = []string{"route", "receivers", "inhibit_rules", "time_intervals", "mute_time_intervals"}

// CheckTeam is like Check, for a team's file. It skips the checks that need the team's settings or
// the cluster's templates.
func CheckTeam(name string, text []byte) Problems {
	c := newTeamChecker(context.Background(), name, text)
	if c.upstream != nil {
		c.walker.checkTeamPaths(nil, c.upstream)
	}
	if c.walker != nil {
		c.checkTemplates(nil, false)
		c.checkMaskedSecrets()
	}
	return c.resultWith(c.defects)
}

// newTeamChecker is like newChecker, for a team's file.
func newTeamChecker(ctx context.Context, name string, text []byte) *checker {
	c := &checker{ctx: ctx, name: name, team: true}
	if len(text) > maxTeamBytes {
		c.parseProblems = Problems{tooLarge(name, len(text), maxTeamBytes)}
		return c
	}
	c.read(parseTrees(text), forbiddenForTeams)
	if c.upstream == nil {
		return c
	}
	// The walker saw the file through a different YAML parser. Repeat the security checks on the
	// result of Alertmanager's parser, because that is the configuration that runs.
	w := c.walker
	w.reportSecondDocument()
	w.checkTeamLimits(c.upstream)
	for _, r := range c.upstream.Receivers {
		for _, sns := range r.SNSConfigs {
			if sns.Sigv4.AccessKey == "" || sns.Sigv4.Profile != "" || sns.APIUrl != "" {
				w.report(receiverNode(w.doc.root, r.Name),
					"a team cannot use the nodes' AWS identity; give sns_configs sigv4.access_key and secret_key, and neither profile nor api_url")
			}
		}
	}
	if len(w.problems) > 0 {
		c.upstream = nil
	}
	return c
}

// forbiddenForTeams returns the reason why the key at p is forbidden in a team's file, or "" if it
// is allowed.
func forbiddenForTeams(parent, p position) string {
	switch {
	case parent.typ == configType && !slices.Contains(teamSections, p.key):
		return "only the main file can have " + p.key + "; put the settings that a receiver needs in the receiver"
	case strings.HasSuffix(p.key, "_ref"):
		return p.key + ": a team's file cannot refer to a secret manager; use " + strings.TrimSuffix(p.key, "_ref") + "_file"
	case p.key == "proxy_from_environment":
		return "a team's file cannot use the nodes' environment; write proxy_url"
	case p.key == "group_interval" || p.key == "repeat_interval":
		if d := time.Duration(valueOf[prommodel.Duration](p.node)); d > 0 && d < time.Second {
			return p.key + ": write 1s or more"
		}
	}
	return ""
}

// checkTeamScope reports routes and inhibition rules whose matchers contradict the team's. They do
// no harm: the team's matchers are added to theirs, so they never match. But they are certainly a
// mistake.
func (w *walker) checkTeamScope(t *Team, c *amconfig.Config) {
	checkInScope := func(at *yaml.Node, list amcommon.Matchers, equal map[string]string) {
		all := slices.Clone(labels.Matchers(list))
		for name, value := range equal {
			all = append(all, &labels.Matcher{Name: name, Value: value})
		}
		if t.Matchers.Excludes(all) {
			w.report(at, "this matches no alert of the team %s, whose matchers are %s; remove it", t.Name, t.Matchers)
		}
	}
	var visit func(r *amconfig.Route, at *yaml.Node)
	visit = func(r *amconfig.Route, at *yaml.Node) {
		checkInScope(at, r.Matchers, r.Match)
		for i, child := range r.Routes {
			visit(child, entry(at, "routes", i))
		}
	}
	visit(c.Route, lookup(w.doc.root, "route"))
	for i, r := range c.InhibitRules {
		at := entry(w.doc.root, "inhibit_rules", i)
		checkInScope(at, r.SourceMatchers, r.SourceMatch)
		checkInScope(at, r.TargetMatchers, r.TargetMatch)
	}
}

// checkTeamReceivers checks that the team's file defines each of the team's receivers that
// tocsin.yml refers to. It marks a receiver as active if it is a member of a rotation, or the
// target of a fallback or an escalation.
func (c *checker) checkTeamReceivers(t *Team, e *Extensions) {
	root, targets := c.walker.doc.root, e.targets()
	for _, fullName := range slices.Concat(targets, slices.Collect(maps.Keys(e.Receivers))) {
		name, isTeamReceiver := strings.CutPrefix(fullName, t.Name+"/")
		isRotation := e.Receivers[fullName].Rotation != nil && receiverNode(root, name) != root
		switch {
		case !isTeamReceiver:
		case !c.notifies(name) && !isRotation:
			c.walker.report(receiverNode(root, name), "%s names the receiver %q; add %q here with an integration, or remove it there",
				ExtensionsFile, fullName, name)
		case slices.Contains(targets, fullName):
			c.targets = append(c.targets, name)
		}
	}
}
