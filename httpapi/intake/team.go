package intake

import (
	"context"
	"fmt"
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// The APIs and the pages all write through this package, so here a team's token is kept to the
// team's alerts. The errors are *model.Error. Without a team nothing is refused or changed.

// refuseForeign moves the posted alerts that are not the team's to the invalid ones.
func refuseForeign(ctx context.Context, b *alert.Batch) {
	t := access.TeamOf(ctx)
	if t == nil {
		return
	}
	b.Alerts = slices.DeleteFunc(b.Alerts, func(a alert.Alert) bool {
		switch {
		case !t.Matchers.Match(a.Labels):
			b.Reject(access.TeamError(t, fmt.Sprintf("the alert %.100q does not match %.200s", a.Labels.Get("alertname"), t.Matchers)))
		case route.IsStorm(a.Labels): // it would go to any receiver, past the routes
			b.Reject(access.TeamError(t, "only Tocsin raises "+route.StormAlertName))
		default:
			return false
		}
		return true
	})
	// A team's own cluster may forward HeartbeatLost. That notifies, but must not count as the
	// loss of a heartbeat here, which would stop everybody's pings.
	for i := range b.Alerts {
		if a := &b.Alerts[i]; a.Annotations.Get(config.LastBeatAnnotation) != "" {
			kept := a.Annotations.Map()
			delete(kept, config.LastBeatAnnotation)
			a.Annotations = alert.NewAnnotations(kept)
		}
	}
}

// ownAlerts are those of the team. It is an error if there are only others.
func ownAlerts(ctx context.Context, alerts []*alert.Alert) ([]*alert.Alert, error) {
	t := access.TeamOf(ctx)
	if t == nil || len(alerts) == 0 {
		return alerts, nil
	}
	own := slices.DeleteFunc(slices.Clone(alerts), func(a *alert.Alert) bool { return !t.Matchers.Match(a.Labels) })
	if len(own) == 0 {
		return nil, foreignAlerts(t)
	}
	return own, nil
}

func foreignAlerts(t *config.Team) error {
	return access.TeamError(t, "these alerts do not match "+t.Matchers.String())
}

// madeByTeam refuses a record that was not written with a token of the same team.
func madeByTeam(ctx context.Context, team string) error {
	if t := access.TeamOf(ctx); t != nil && t.Name != team {
		return access.TeamError(t, "somebody outside of it wrote this")
	}
	return nil
}

// MayWriteSilence returns a *model.Error if the caller in ctx belongs to a team and s is not
// limited to that team's alerts.
func MayWriteSilence(ctx context.Context, s *model.Silence) error { return ownSilence(ctx, s) }

// ownSilence refuses a silence that lacks the team's matchers in one of its sets; s may be nil.
func ownSilence(ctx context.Context, s *model.Silence) error {
	t := access.TeamOf(ctx)
	if t != nil && s != nil && slices.ContainsFunc(s.MatcherSets, func(set []model.Matcher) bool { return len(lacking(t, set)) > 0 }) {
		return access.TeamError(t, "this silence does not have the matchers "+t.Matchers.String())
	}
	return nil
}

// narrow adds the team's matchers to each set of want, which takes the place of existing.
func narrow(ctx context.Context, existing, want *model.Silence) error {
	t := access.TeamOf(ctx)
	if t == nil {
		return nil
	}
	want.MatcherSets = slices.Clone(want.MatcherSets)
	for i, set := range want.MatcherSets {
		for _, m := range set {
			// Regular expressions are not looked at: their cost is not checked yet.
			if m.Type == model.MatchEqual && route.Disjoint(labels.Matchers{{Name: m.Name, Value: m.Value}}, t.Matchers.List) {
				return foreignAlerts(t)
			}
		}
		if len(set) > 0 { // an empty one stays invalid
			want.MatcherSets[i] = slices.Concat(set, lacking(t, set))
		}
	}
	return ownSilence(ctx, existing)
}

// lacking are the team's matchers that are not in a set.
func lacking(t *config.Team, set []model.Matcher) []model.Matcher {
	var out []model.Matcher
	for _, m := range t.Matchers.List {
		if own := match.ToModel(m); !slices.Contains(set, own) {
			out = append(out, own)
		}
	}
	return out
}
