package config

import (
	"context"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"

	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// TeamWarnings is like Warnings, for a team's file on its own. It skips the warnings that need the other files.
func TeamWarnings(name string, text []byte) Problems {
	c := newTeamChecker(context.Background(), name, text)
	if c.upstream == nil {
		return nil
	}
	c.warnTeamFile(&amconfig.Route{GroupByAll: true}) // the main file may group by any label
	return c.result()
}

// teamWarnings returns the warnings about a team's file in v, whose main files c has checked. It also
// returns the file's receivers, with their full names.
func (c *checker) teamWarnings(f model.ConfigFile, v *model.ConfigVersion) (Problems, []amconfig.Receiver) {
	t, team := c.extensions.Teams[f.Name], newTeamChecker(c.ctx, TeamFile(f.Name), f.Text)
	if t == nil || team.upstream == nil {
		return nil, nil
	}
	team.checkTeamReceivers(t, &c.extensions)
	team.checkForms(&c.extensions, t.Name+"/")
	team.upstream.Route.Matchers = amcommon.Matchers(t.Matchers.List)
	root, at := team.warnTeamFile(c.upstream.Route), lookup(team.walker.doc.root, "route")
	if p := c.extensions.Partner; p != nil && root != nil {
		for _, m := range p.Home.List {
			team.warnMixedGroups(m.Name, root, at, at)
		}
	}
	if len(team.walker.templates) > 0 {
		if set, err := newTemplates(); err == nil && len(set.addFiles(inLoadOrder(v.Templates, c.upstream.Templates))) == 0 {
			team.warnUnroutedTemplates(set)
			team.walker.warnMissingDots(set)
		}
	}
	t.applyScope(team.upstream)
	return team.result(), team.upstream.Receivers
}

// warnTeamFile reports the warnings about a team's file whose root route inherits from main. It returns
// that route, or nil if it doesn't compile.
func (c *checker) warnTeamFile(main *amconfig.Route) *route.Route {
	c.warnReceivers()
	c.walker.warnValues()
	parent := *main
	parent.Routes = []*amconfig.Route{c.upstream.Route}
	tree, err := route.New(&parent)
	if err != nil {
		return nil
	}
	root := tree.Root().Routes[0]
	c.walker.warnRoutes(root)
	return root
}
