package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"

	"tocsin/fsm/model"
)

// addTeams merges the teams' files into the configuration. It skips each file that fails to load,
// and returns the problems of the skipped files.
func (l *loader) addTeams() (all Problems) {
	c := l.config
	merged, root := *c.Upstream, *c.Upstream.Route
	merged.Route = &root
	c.Upstream = &merged
	for _, f := range l.version.Teams {
		t := c.Extensions.Teams[f.Name]
		if t == nil {
			all = append(all, Problem{
				File:    TeamFile(f.Name),
				Message: ExtensionsFile + " has no such team; add it under teams, or remove the team's file by applying an empty one",
			})
			continue
		}
		teamConfig, problems := l.loadTeam(t, f.Text)
		if len(problems) > 0 {
			t.Problem = problems[0].String()
			all = append(all, problems...)
			continue
		}
		l.teamRoutes = append(l.teamRoutes, teamConfig.Route)
		merged.Receivers = slices.Concat(merged.Receivers, teamConfig.Receivers)
		merged.InhibitRules = slices.Concat(merged.InhibitRules, teamConfig.InhibitRules)
		merged.TimeIntervals = slices.Concat(merged.TimeIntervals, teamConfig.TimeIntervals)
		merged.MuteTimeIntervals = slices.Concat(merged.MuteTimeIntervals, teamConfig.MuteTimeIntervals)
	}
	// Insert the teams' routes after the leading routes that have continue set, and so before any route
	// at which an alert can stop. See route.Route.Overrides for the later ones.
	insertAt := 0
	for insertAt < len(root.Routes) && root.Routes[insertAt].Continue {
		insertAt++
	}
	root.Routes = slices.Concat(root.Routes[:insertAt], l.teamRoutes, root.Routes[insertAt:])
	c.Extensions.Receivers = maps.Clone(c.Extensions.Receivers)
	for name, p := range c.Extensions.Receivers {
		switch _, isUnrouted := c.unrouted[name]; {
		case c.Extensions.Teams.byPrefix(name) == nil || c.Receivers[name] != nil:
		case isUnrouted && p.Rotation != nil: // it has a schedule, but notifies no one
			p = Policy{Rotation: new(*p.Rotation)}
			p.Rotation.Announce = false
			c.Extensions.Receivers[name] = p
		default:
			delete(c.Extensions.Receivers, name)
		}
	}
	return all
}

// withoutKnownProblems drops the problems of each unchanged team file that the active version
// already skips. It returns the remaining problems.
func (l *loader) withoutKnownProblems(all Problems) Problems {
	if len(all) == 0 || l.options.Active == nil || l.checker.ctx.Err() != nil {
		return all
	}
	active := cmp.Or(l.options.Active(), &model.ConfigVersion{})
	activeConfig, err := Load(active, Options{Elsewhere: true})
	if err != nil {
		return all
	}
	for _, f := range active.Teams {
		t := activeConfig.Extensions.Teams[f.Name]
		wasBroken := t != nil && t.Problem != ""
		if wasBroken && l.config.Extensions.Teams[f.Name] != nil && slices.ContainsFunc(l.version.Teams, f.Equal) {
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
	c.skipRendering = !l.checker.renderTeams || l.isActive(model.ConfigFile{Name: t.Name, Text: text})
	c.checkTeamReceivers(t, &l.config.Extensions)
	c.checkForms(&l.config.Extensions, t.Name+"/")
	c.walker.checkTeamScope(t, c.upstream)
	c.walker.checkTeamPaths(t, c.upstream)
	c.walker.checkGlobalMail(t, c.upstream, l.config.Upstream.Global)
	c.checkTemplates(l.version.Templates, true)
	c.checkMaskedSecrets()
	if len(c.problems()) > 0 {
		return nil, c.resultWith(c.defects)
	}
	for _, d := range c.defects {
		t.prefix(&d.Receiver)
		l.checker.defects = append(l.checker.defects, d)
	}
	teamLoader := loader{options: l.options, checker: c, config: l.config}
	routed := c.activeReceivers()
	t.applyScope(c.upstream)
	l.resolveTeamPaths(t, c.upstream)
	for _, rc := range c.upstream.Receivers {
		name := strings.TrimPrefix(rc.Name, t.Name+"/")
		o := teamLoader.buildOptions(name)
		o.Team, o.LocalAddresses, o.ReadFile = true, t.LocalReceivers, t.readFile
		o.GlobalMail = inheritGlobalSMTP(rc, l.config.Upstream.Global)
		o.Form = c.forms[name]
		if routed[name] {
			l.config.Receivers[rc.Name] = teamLoader.buildReceiver(name, rc, o)
		} else {
			l.keepUnrouted(rc, o)
		}
	}
	return c.upstream, nil
}

// applyScope adds the team's prefix to all names in its file, and the team's matchers to the root
// route and to both sides of each inhibition rule.
func (t *Team) applyScope(c *amconfig.Config) {
	matchers := amcommon.Matchers(t.Matchers.List)
	c.Route.Matchers = matchers
	t.prefixRoute(c.Route)
	for i := range c.InhibitRules {
		r := &c.InhibitRules[i]
		r.SourceMatchers = slices.Concat(r.SourceMatchers, matchers)
		r.TargetMatchers = slices.Concat(r.TargetMatchers, matchers)
		t.prefix(&r.Name)
	}
	for i := range c.Receivers {
		r := &c.Receivers[i]
		t.prefix(&r.Name)
		if r.Labels != nil {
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
