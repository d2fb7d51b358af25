package config

import (
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Scope lists the teams that a caller is restricted to. A token has at most one team, but a person
// can have several. An empty Scope stands for the whole cluster.
type Scope []*Team

// IsRestricted reports whether the scope is less than the whole cluster.
func (s Scope) IsRestricted() bool { return len(s) > 0 }

// Includes reports whether the scope covers the named team. Only the whole cluster covers "".
func (s Scope) Includes(team string) bool {
	return !s.IsRestricted() || slices.ContainsFunc(s, func(t *Team) bool { return t.Name == team })
}

// Owner returns the name of the scope's team that owns an alert, and whether the scope covers the
// alert. The name is empty if the scope is the whole cluster.
func (s Scope) Owner(ls alert.Labels) (team string, ok bool) {
	for _, t := range s {
		if t.Matchers.Match(ls) {
			return t.Name, true
		}
	}
	return "", !s.IsRestricted()
}

// Names returns the names of the teams, joined by "or".
func (s Scope) Names() string { return s.join(func(t *Team) string { return t.Name }) }

// Matchers returns the matchers of the teams, joined by "or".
func (s Scope) Matchers() string { return s.join(func(t *Team) string { return t.Matchers.String() }) }

func (s Scope) join(format func(*Team) string) string {
	parts := make([]string, len(s))
	for i, t := range s {
		parts[i] = format(t)
	}
	return strings.Join(parts, " or ")
}

// Deny returns the error for a request that goes beyond the scope. The message reads "your role is
// for the team NAME, and " followed by the detail argument.
func (s Scope) Deny(detail string) *model.Error {
	return &model.Error{
		Kind:    model.ErrPermissionDenied,
		Message: "your role is for the team " + s.Names() + ", and " + detail,
		Hint:    "see `tocsin help teams`",
	}
}
