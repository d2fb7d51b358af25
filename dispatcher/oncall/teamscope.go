package oncall

import (
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Caller is the author of a change.
type Caller struct {
	Actor model.Actor
	// Team is set if the caller's token is bound to a team. Such a caller may only affect the
	// team's alerts; anything else fails with model.ErrPermissionDenied.
	Team *config.Team
}

func (c Caller) teamName() string {
	if c.Team == nil {
		return ""
	}
	return c.Team.Name
}

// owns reports whether the caller may act on an alert with the given labels.
func (c Caller) owns(l alert.Labels) bool { return c.Team == nil || c.Team.Matchers.Match(l) }

func (c Caller) foreignAlertsError() error {
	return c.Team.Deny("these alerts do not match " + c.Team.Matchers.String())
}

// filterAlerts returns the alerts that the caller owns. It fails if the caller owns none of them.
func (c Caller) filterAlerts(alerts []*alert.Alert) ([]*alert.Alert, error) {
	if c.Team == nil || len(alerts) == 0 {
		return alerts, nil
	}
	owned := slices.DeleteFunc(slices.Clone(alerts), func(a *alert.Alert) bool { return !c.owns(a.Labels) })
	if len(owned) == 0 {
		return nil, c.foreignAlertsError()
	}
	return owned, nil
}

// authorizeRecord checks that the caller may remove a record written by the named team. A caller
// without a team may remove any record.
func (c Caller) authorizeRecord(team string) error {
	if c.Team != nil && c.Team.Name != team {
		return c.Team.Deny("somebody outside of it wrote this")
	}
	return nil
}

// AuthorizeSilence checks that the caller may change s. For a caller with a team, every matcher set
// of s must include the team's matchers, so that s affects only the team's alerts. s may be nil.
func (c Caller) AuthorizeSilence(s *model.Silence) error {
	if c.Team == nil || s == nil {
		return nil
	}
	for _, set := range s.MatcherSets {
		if len(missingMatchers(c.Team, set)) > 0 {
			return c.Team.Deny("this silence does not have the matchers " + c.Team.Matchers.String())
		}
	}
	return nil
}

// restrictSilence adds the matchers of the caller's team to each matcher set of s. It returns an
// error if a set contradicts them.
func (c Caller) restrictSilence(s *model.Silence) error {
	if c.Team == nil {
		return nil
	}
	s.MatcherSets = slices.Clone(s.MatcherSets)
	for i, set := range s.MatcherSets {
		for _, m := range set {
			// Regular expressions are skipped, because their cost has not been checked yet.
			if m.Type == model.MatchEqual && route.Disjoint(labels.Matchers{{Name: m.Name, Value: m.Value}}, c.Team.Matchers.List) {
				return c.foreignAlertsError()
			}
		}
		if len(set) > 0 { // an empty set is invalid, and must not become valid by gaining the team's matchers
			s.MatcherSets[i] = slices.Concat(set, missingMatchers(c.Team, set))
		}
	}
	return nil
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
