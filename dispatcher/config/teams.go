package config

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/pkg/labels"
	prommodel "github.com/prometheus/common/model"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// maxTeams limits the number of teams, because every pair of them is compared.
const maxTeams = 200

// Team is a tenant that owns the alerts selected by its matchers.
type Team struct {
	Name string
	// Matchers never match an empty label set.
	Matchers Matchers `yaml:"matchers"`
	// LocalReceivers allows the team's receivers to connect to the node's own machine.
	LocalReceivers bool `yaml:"local_receivers"`
	// MaxAlerts is the maximum number of firing alerts, or 0 if unlimited.
	MaxAlerts int `yaml:"max_alerts"`
	// Problem explains why the team's file was skipped. It is empty if the file was loaded or does
	// not exist.
	Problem string
}

// Owns reports whether the named receiver of a loaded configuration comes from the team's file.
func (t *Team) Owns(receiver string) bool { return strings.HasPrefix(receiver, t.Name+"/") }

// Teams maps names to teams. No alert belongs to more than one team.
type Teams map[string]*Team

// Owner returns the team that owns an alert with the given labels, or nil.
func (ts Teams) Owner(ls alert.Labels) *Team {
	for _, t := range ts {
		if t.Matchers.Match(ls) {
			return t
		}
	}
	return nil
}

// Limits returns the limits of the teams that have one, ordered by name.
func (ts Teams) Limits() []alert.TeamLimit {
	var all []alert.TeamLimit
	for _, name := range slices.Sorted(maps.Keys(ts)) {
		if t := ts[name]; t.MaxAlerts > 0 {
			all = append(all, alert.TeamLimit{Name: name, Owns: t.Matchers.Match, Max: t.MaxAlerts})
		}
	}
	return all
}

// byPrefix returns the team whose prefix name has, or nil.
func (ts Teams) byPrefix(name string) *Team {
	if prefix, _, ok := strings.Cut(name, "/"); ok {
		return ts[prefix]
	}
	return nil
}

// SkippedFiles returns a warning for each team file that was skipped.
func (ts Teams) SkippedFiles() []string {
	var all []string
	for _, t := range ts {
		if t.Problem != "" {
			all = append(all, "the file of team "+t.Name+" is left out, so its alerts take the routes of the main file: "+t.Problem)
		}
	}
	slices.Sort(all)
	return all
}

// TeamFile returns the name of a team's file in problems and diffs.
func TeamFile(team string) string { return "teams/" + team + ".yml" }

// readTeams reads the teams section of tocsin.yml.
func (r *extensionsReader) readTeams(root *yaml.Node) Teams {
	var before []*Team
	all := make(Teams)
	for name, n := range r.pairs(root, "teams", maxTeams) {
		t := &Team{
			Name: r.name(name), Matchers: r.requiredMatchers(n, "matchers", `[team="db"]`),
			LocalReceivers: valueOf[bool](r.optional(n, "local_receivers")),
		}
		if limit := r.optional(n, "max_alerts"); limit != nil {
			if t.MaxAlerts = valueOf[int](limit); t.MaxAlerts < 1 {
				r.w.report(limit, "max_alerts must be at least 1; remove it for no limit")
			}
		}
		all[t.Name] = t
		r.checkPrefixUnused(t, name)
		switch i := slices.IndexFunc(before, func(o *Team) bool { return !route.Disjoint(t.Matchers.List, o.Matchers.List) }); {
		case t.Matchers.Empty():
		case t.Matchers.Match(alert.Labels{}):
			r.w.report(lookup(n, "matchers"), `these match alerts that have none of the labels; add a matcher such as team=%q`, t.Name)
		case i >= 0:
			r.w.report(lookup(n, "matchers"), "these may match alerts of the team %s, too; give the two different values or prefixes of one label", before[i].Name)
		default:
			before = append(before, t)
		}
	}
	return all
}

func (r *extensionsReader) checkPrefixUnused(t *Team, at *yaml.Node) {
	for _, list := range []string{"receivers", "time_intervals", "mute_time_intervals"} {
		for _, e := range elements(lookup(r.main, list)) {
			if name := lookup(e, "name"); name != nil && t.Owns(name.Value) {
				r.w.report(at, "names that begin with %s/ are this team's; rename %q in line %d of %s", t.Name, name.Value, name.Line, MainFile)
			}
		}
	}
}

// addTeams merges the teams' files into the configuration. It skips each file that fails to load,
// and returns the problems of all of them.
func (l *loader) addTeams() (all Problems) {
	c := l.config
	whole, root := *c.Upstream, *c.Upstream.Route
	whole.Route, c.Upstream = &root, &whole
	var routes []*amconfig.Route
	for _, f := range l.version.Teams {
		t := c.Extensions.Teams[f.Name]
		if t == nil {
			all = append(all, Problem{File: TeamFile(f.Name), Message: ExtensionsFile + " has no such team; add it under teams, or remove the team's file by applying an empty one"})
			continue
		}
		if l.options.LeaveOut != nil {
			if t.Problem = l.options.LeaveOut(f); t.Problem != "" {
				continue
			}
		}
		part, problems := l.loadTeam(t, f.Text)
		if len(problems) > 0 {
			t.Problem, all = problems[0].String(), append(all, problems...)
			continue
		}
		routes = append(routes, part.Route)
		whole.Receivers = slices.Concat(whole.Receivers, part.Receivers)
		whole.InhibitRules = slices.Concat(whole.InhibitRules, part.InhibitRules)
		whole.TimeIntervals = slices.Concat(whole.TimeIntervals, part.TimeIntervals)
		whole.MuteTimeIntervals = slices.Concat(whole.MuteTimeIntervals, part.MuteTimeIntervals)
	}
	// Leading routes with continue must still see every alert, whatever a team does with it.
	at := 0
	for at < len(root.Routes) && root.Routes[at].Continue {
		at++
	}
	root.Routes = slices.Concat(root.Routes[:at], routes, root.Routes[at:])
	c.Extensions.Receivers = maps.Clone(c.Extensions.Receivers)
	maps.DeleteFunc(c.Extensions.Receivers, func(name string, _ Policy) bool {
		return c.Extensions.Teams.byPrefix(name) != nil && c.Receivers[name] == nil
	})
	return all
}

// newProblems returns all without the problems of team files that the active version already skips.
func (l *loader) newProblems(all Problems) Problems {
	if len(all) == 0 || l.options.Active == nil || l.checker.ctx.Err() != nil {
		return all
	}
	active := cmp.Or(l.options.Active(), &model.ConfigVersion{})
	was, err := Load(active, Options{Elsewhere: true, LeaveOut: l.options.LeaveOut})
	if err != nil {
		return all
	}
	for _, f := range active.Teams {
		if t := was.Extensions.Teams[f.Name]; t != nil && t.Problem != "" && l.config.Extensions.Teams[f.Name] != nil && slices.ContainsFunc(l.version.Teams, f.Equal) {
			all = slices.DeleteFunc(all, func(p Problem) bool { return p.File == TeamFile(f.Name) })
		}
	}
	return all
}

// isActive reports whether the active version already has this team file.
func (l *loader) isActive(f model.ConfigFile) bool {
	if l.options.Active == nil {
		return false
	}
	active := l.options.Active()
	return active != nil && slices.ContainsFunc(active.Teams, f.Equal)
}

// loadTeam returns a team's file with the team's prefix and matchers applied. If there are no
// problems, it also adds the file's receivers to the configuration.
func (l *loader) loadTeam(t *Team, text []byte) (*amconfig.Config, Problems) {
	c := newTeamChecker(l.checker.ctx, TeamFile(t.Name), text)
	if c.upstream == nil {
		return nil, c.result()
	}
	c.dryRun = l.checker.dryRun && !l.isActive(model.ConfigFile{Name: t.Name, Text: text})
	c.checkTeamReceivers(t, &l.config.Extensions)
	c.walker.checkTeamScope(t, c.upstream)
	c.checkTemplates(l.version.Templates, true)
	for i, p := range c.walker.problems {
		if p.File != c.name {
			c.walker.problems[i] = Problem{File: c.name, Message: "it calls a broken template: " + p.String()}
		}
	}
	own := loader{options: l.options, checker: c, config: l.config}
	routed, built := c.activeReceivers(), make(map[string]*notify.Receiver)
	t.applyScope(c.upstream)
	for _, rc := range c.upstream.Receivers {
		if name := strings.TrimPrefix(rc.Name, t.Name+"/"); routed[name] {
			var err error
			o := own.buildOptions(name)
			o.Team, o.LocalAddresses = true, t.LocalReceivers
			if built[rc.Name], err = notify.Build(rc, o); err != nil {
				c.walker.report(receiverNode(c.walker.doc.root, name), "%v", err)
			}
		}
	}
	if problems := c.result(); len(problems) > 0 {
		return nil, problems
	}
	maps.Copy(l.config.Receivers, built)
	return c.upstream, nil
}

// checkTeamReceivers checks that a team's file defines the receivers that tocsin.yml names, and
// marks those that are targets as active.
func (c *checker) checkTeamReceivers(t *Team, e *Extensions) {
	root, targets := c.walker.doc.root, e.targets()
	for _, full := range slices.Concat(targets, slices.Collect(maps.Keys(e.Receivers))) {
		name, own := strings.CutPrefix(full, t.Name+"/")
		switch {
		case !own:
		case !c.notifies(name):
			c.walker.report(receiverNode(root, name), "%s names the receiver %q; add %q here with an integration, or remove it there", ExtensionsFile, full, name)
		case slices.Contains(targets, full):
			c.targets = append(c.targets, name)
		}
	}
}

// applyScope adds the team's prefix to all names in its file, and the team's matchers to the root
// route and to both sides of each inhibition rule.
func (t *Team) applyScope(c *amconfig.Config) {
	matchers := amcommon.Matchers(t.Matchers.List)
	c.Route.Matchers = matchers
	t.prefixRoute(c.Route)
	for i := range c.InhibitRules {
		r := &c.InhibitRules[i]
		r.SourceMatchers, r.TargetMatchers = slices.Concat(r.SourceMatchers, matchers), slices.Concat(r.TargetMatchers, matchers)
		t.prefix(&r.Name)
	}
	for i := range c.Receivers {
		r := &c.Receivers[i]
		if t.prefix(&r.Name); r.Labels != nil {
			r.Labels["name"] = r.Name
		}
	}
	for i := range c.TimeIntervals {
		t.prefix(&c.TimeIntervals[i].Name)
	}
	for i := range c.MuteTimeIntervals {
		t.prefix(&c.MuteTimeIntervals[i].Name)
	}
}

func (t *Team) prefixRoute(r *amconfig.Route) {
	t.prefix(&r.Receiver)
	for _, names := range [][]string{r.MuteTimeIntervals, r.ActiveTimeIntervals} {
		for i := range names {
			t.prefix(&names[i])
		}
	}
	for _, child := range r.Routes {
		t.prefixRoute(child)
	}
}

func (t *Team) prefix(name *string) {
	if *name != "" {
		*name = t.Name + "/" + *name
	}
}

// The author of a team's file chooses where its receivers send. They must therefore have access to
// nothing outside the file. It is parsed without the global settings of the main file, and may not
// use a node's files, environment or cloud identity.

// maxTeamBytes limits the size of a team's file.
const maxTeamBytes = 128 << 10

// teamSections are the top-level keys allowed in a team's file.
var teamSections = []string{"route", "receivers", "inhibit_rules", "time_intervals", "mute_time_intervals"}

// CheckTeam is like Check, for a team's file without the team's matchers and the cluster's
// templates.
func CheckTeam(name string, text []byte) Problems {
	c := newTeamChecker(context.Background(), name, text)
	if c.dryRun = true; c.walker != nil {
		c.checkTemplates(nil, false)
	}
	return c.result()
}

// newTeamChecker is like newChecker, for a team's file.
func newTeamChecker(ctx context.Context, name string, text []byte) *checker {
	c := &checker{ctx: ctx, name: name, team: true}
	if len(text) > maxTeamBytes {
		c.parseProblems = Problems{tooLarge(name, len(text), maxTeamBytes)}
		return c
	}
	if c.read(text, forbiddenForTeams); c.upstream == nil {
		return c
	}
	// Two parsers have read the file. Check again on Alertmanager's result, which is what runs.
	w := c.walker
	w.reportSecondDocument(text)
	w.checkTeamLimits(c.upstream)
	if len(namedFiles(c.upstream)) > 0 {
		w.report(w.doc.root, "a team's file cannot name files of the nodes; write the values here")
	}
	for _, r := range c.upstream.Receivers {
		for _, sns := range r.SNSConfigs {
			if sns.Sigv4.AccessKey == "" || sns.Sigv4.Profile != "" || sns.APIUrl != "" {
				w.report(receiverNode(w.doc.root, r.Name), "a team cannot use the nodes' AWS identity; give sns_configs sigv4.access_key and secret_key, and neither profile nor api_url")
			}
		}
	}
	if len(w.problems) > 0 {
		c.upstream = nil
	}
	return c
}

// forbiddenForTeams returns the reason why a team's file may not have the key at p, or "" if it
// may.
func forbiddenForTeams(parent, p place) string {
	switch {
	case parent.typ == configType && !slices.Contains(teamSections, p.key):
		return "only the main file can have " + p.key + "; write what a receiver needs into the receiver"
	case namesFile(p.key), strings.HasSuffix(p.key, "_ref"):
		return p.key + ": a team's file cannot name files of the nodes; write the value here"
	case p.key == "proxy_from_environment":
		return "a team's file cannot use the nodes' environment; write proxy_url"
	case p.key == "group_interval" || p.key == "repeat_interval":
		if d := time.Duration(valueOf[prommodel.Duration](p.node)); d > 0 && d < time.Second {
			return p.key + ": write 1s or more"
		}
	}
	return ""
}

// checkTeamScope reports matchers that can match none of the team's alerts. They are harmless,
// because the team's matchers are added to them, but are certainly a mistake.
func (w *walker) checkTeamScope(t *Team, c *amconfig.Config) {
	within := func(at *yaml.Node, list amcommon.Matchers, equal map[string]string) {
		all := slices.Clone(labels.Matchers(list))
		for name, value := range equal {
			all = append(all, &labels.Matcher{Name: name, Value: value})
		}
		if route.Disjoint(all, t.Matchers.List) {
			w.report(at, "this asks for alerts that are not of the team %s, which has %s; remove it", t.Name, t.Matchers)
		}
	}
	var visit func(r *amconfig.Route, at *yaml.Node)
	visit = func(r *amconfig.Route, at *yaml.Node) {
		within(at, r.Matchers, r.Match)
		for i, child := range r.Routes {
			visit(child, entry(at, "routes", i))
		}
	}
	visit(c.Route, lookup(w.doc.root, "route"))
	for i, r := range c.InhibitRules {
		at := entry(w.doc.root, "inhibit_rules", i)
		within(at, r.SourceMatchers, r.SourceMatch)
		within(at, r.TargetMatchers, r.TargetMatch)
	}
}

// Deny returns the error for a request that goes beyond the team's scope. detail completes the
// message.
func (t *Team) Deny(detail string) *model.Error {
	return &model.Error{
		Kind:    model.ErrPermissionDenied,
		Message: fmt.Sprintf("this token is for the team %s, and %s", t.Name, detail),
		Hint:    "see `tocsin help teams`",
	}
}
