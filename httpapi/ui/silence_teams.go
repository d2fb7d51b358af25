package ui

import (
	"context"
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/authz"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// restrictToTeam adds to b.draft the matchers that the caller's team would add, and returns their
// text. It fails if the caller's teams rule out the silence. ms are the matchers of the form.
func (b *silenceBody) restrictToTeam(ctx context.Context, vb *viewBuilder, ms []*labels.Matcher) (string, error) {
	caller, err := access.CallerAt(ctx, onCallPolicy) // with the teams that it has when it saves
	if err == nil && b.IsEdit {
		err = caller.AuthorizeSilence(b.Original)
	}
	if err != nil {
		return "", err
	}
	if b.KeptMatchers == nil && !vb.mayCopy(&b.draft) {
		caller.Scope = b.chooseTeam(caller, vb, ms)
	}
	var added model.Silence
	sets := slices.Clone(b.draft.MatcherSets)
	for i, own := range b.draft.MatcherSets {
		if sets[i], err = caller.RestrictMatchers(own); err != nil {
			return "", err
		}
		if len(sets[i]) > len(own) {
			added.MatcherSets = append(added.MatcherSets, sets[i][len(own):])
		}
	}
	b.draft.MatcherSets = sets
	return added.MatcherText(), nil
}

// chooseTeam offers the caller's teams that the matchers can be meant for, and returns the selected one. If there is
// none, it returns all of the caller's teams.
func (b *silenceBody) chooseTeam(caller authz.Caller, vb *viewBuilder, ms []*labels.Matcher) config.Scope {
	filter := match.NewFilter(ms)
	for _, t := range caller.Scope {
		if (authz.Caller{Scope: config.Scope{t}}).RestrictSilence(new(b.draft)) != nil {
			continue
		}
		c := choice{Value: t.Name, Text: clip(t.Name)}
		vb.eachAlert(func(a *dispatcher.GroupedAlert) {
			c.N += btoi(filter.Match(a.Alert.Labels) && t.Matchers.Match(a.Alert.Labels))
		})
		b.Teams = append(b.Teams, c)
	}
	if len(b.Teams) == 0 {
		return caller.Scope
	}
	i := slices.IndexFunc(b.Teams, func(c choice) bool { return c.Value == b.Team })
	if i < 0 {
		i = max(0, slices.IndexFunc(b.Teams, func(c choice) bool { return c.N > 0 }))
	}
	b.Teams[i].Selected = true
	return slices.DeleteFunc(slices.Clone(caller.Scope), func(t *config.Team) bool { return t.Name != b.Teams[i].Value })
}
