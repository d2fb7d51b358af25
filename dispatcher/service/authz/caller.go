package authz

import (
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
)

// Caller is the author of a change.
type Caller struct {
	Actor model.Actor
	// Scope holds the caller's teams, if it has any. Such a caller may only affect the alerts of
	// these teams; anything else fails with model.ErrPermissionDenied.
	Scope config.Scope
	// IsAdmin is set for an admin of the whole cluster, to whom the limits on silences don't apply.
	IsAdmin bool
}

// ForeignAlertsError returns the error for alerts that none of the caller's teams owns.
func (c Caller) ForeignAlertsError() error {
	return c.Scope.Deny("these alerts do not match " + c.Scope.Matchers())
}

// ActorFor returns the actor of a change that affects the given teams. If the change is made without
// a quorum, other nodes check the actor's role in these teams again.
func (c Caller) ActorFor(teams model.TeamSet) model.Actor {
	if c.Scope.IsRestricted() {
		c.Actor.Teams = teams
	}
	return c.Actor
}

// FilterAlerts returns the alerts that the caller owns, and the teams that they belong to. It fails
// if the caller owns none of them.
func (c Caller) FilterAlerts(alerts []*alert.Alert) (owned []*alert.Alert, teams model.TeamSet, err error) {
	if !c.Scope.IsRestricted() || len(alerts) == 0 {
		return alerts, "", nil
	}
	for _, a := range alerts {
		if owner, ok := c.Scope.Owner(a.Labels); ok {
			owned = append(owned, a)
			teams = teams.With(owner)
		}
	}
	if len(owned) == 0 {
		return nil, "", c.ForeignAlertsError()
	}
	return owned, teams, nil
}

// AuthorizeRecord checks that the caller may remove a record written for the given teams. The
// caller needs all of them. A caller without a team may remove any record.
func (c Caller) AuthorizeRecord(teams model.TeamSet) error {
	if !teams.Every(c.Scope.Includes) {
		return c.Scope.Deny("somebody outside of it wrote this, or it also covers another team")
	}
	return nil
}

// AuthorizeRotation checks that the caller may override the named rotation. It returns the caller's
// team that owns the rotation, if the caller has teams.
func (c Caller) AuthorizeRotation(name string) (teams model.TeamSet, err error) {
	if !c.Scope.IsRestricted() {
		return "", nil
	}
	for _, t := range c.Scope {
		if t.Owns(name) {
			return teams.With(t.Name), nil
		}
	}
	return "", c.Scope.Deny("the names of its rotations begin with " + c.Scope.Names() + "/")
}

// MayOverride reports whether the caller's teams allow overrides of the named rotation.
func (c Caller) MayOverride(name string) bool {
	_, err := c.AuthorizeRotation(name)
	return err == nil
}

// MayTest reports whether the caller's teams allow a test of the named receiver.
func (c Caller) MayTest(receiver string) bool {
	return !c.Scope.IsRestricted() || slices.ContainsFunc(c.Scope, func(t *config.Team) bool { return t.Owns(receiver) })
}

// QualifyKey returns the full form of a silence's key, or of a prefix of keys. The keys of a team begin
// with its name and a slash, so that teams can choose the same key, and can't reach each other's.
func (c Caller) QualifyKey(key string) (string, error) {
	switch {
	case !c.Scope.IsRestricted(), slices.ContainsFunc(c.Scope, func(t *config.Team) bool { return t.Owns(key) }):
		return key, nil
	case len(c.Scope) > 1:
		return "", c.Scope.Deny("the key must say which; begin it with the team's name and a slash")
	default:
		return c.Scope[0].Name + "/" + key, nil
	}
}

// AuthorizeSilence checks that the caller may change s. For a caller with teams, every matcher set
// of s must include the matchers of one team, so that s affects only their alerts. s may be nil.
func (c Caller) AuthorizeSilence(s *model.Silence) error {
	if !c.Scope.IsRestricted() || s == nil {
		return nil
	}
	for _, set := range s.MatcherSets {
		if c.teamOf(set) == "" {
			return c.Scope.Deny("this silence does not have the matchers " + c.Scope.Matchers())
		}
	}
	return nil
}

// teamOf returns the name of the caller's team whose matchers are all in set, or "".
func (c Caller) teamOf(set []model.Matcher) string {
	for _, t := range c.Scope {
		if len(missingMatchers(t, set)) == 0 {
			return t.Name
		}
	}
	return ""
}

// TeamsOf returns the caller's teams that the silences affect. It skips silences that are nil.
func (c Caller) TeamsOf(silences ...*model.Silence) (teams model.TeamSet) {
	for _, s := range silences {
		if s == nil {
			continue
		}
		for _, set := range s.MatcherSets {
			teams = teams.With(c.teamOf(set))
		}
	}
	return teams
}

// RestrictSilence adds the matchers of the caller's team to each matcher set of s. It returns an
// error if a set contradicts them, or if it could be meant for several of the caller's teams.
func (c Caller) RestrictSilence(s *model.Silence) error {
	if !c.Scope.IsRestricted() {
		return nil
	}
	s.MatcherSets = slices.Clone(s.MatcherSets)
	for i, set := range s.MatcherSets {
		if len(set) == 0 {
			continue // an empty set is invalid, and must not become valid by gaining a team's matchers
		}
		teams := slices.DeleteFunc(slices.Clone(c.Scope), func(t *config.Team) bool { return contradicts(set, t) })
		switch {
		case len(teams) == 0:
			return c.ForeignAlertsError()
		case len(teams) == 1:
			s.MatcherSets[i] = slices.Concat(set, missingMatchers(teams[0], set))
		case !slices.ContainsFunc(teams, func(t *config.Team) bool { return len(missingMatchers(t, set)) == 0 }):
			return c.Scope.Deny("the silence must say which; add the matchers " + teams.Matchers())
		}
	}
	return nil
}

// RestrictMatchers returns the matchers that a silence gets if the caller creates it with set. It
// returns model.ErrPermissionDenied if the caller's teams rule out such a silence.
func (c Caller) RestrictMatchers(set []model.Matcher) ([]model.Matcher, error) {
	s := model.Silence{MatcherSets: [][]model.Matcher{set}}
	if err := c.RestrictSilence(&s); err != nil {
		return nil, err
	}
	return s.MatcherSets[0], nil
}

// contradicts reports whether set certainly matches no alert of t. It skips regular expressions,
// because their cost has not been checked yet.
func contradicts(set []model.Matcher, t *config.Team) bool {
	return slices.ContainsFunc(set, func(m model.Matcher) bool {
		return m.Type == model.MatchEqual && t.Matchers.Excludes(labels.Matchers{{Name: m.Name, Value: m.Value}})
	})
}

// missingMatchers returns the matchers of t that are not in set.
func missingMatchers(t *config.Team, set []model.Matcher) []model.Matcher {
	var missing []model.Matcher
	for _, m := range t.Matchers.List {
		if stored := match.ToModel(m); !slices.Contains(set, stored) {
			missing = append(missing, stored)
		}
	}
	return missing
}
