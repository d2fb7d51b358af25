package access

import (
	"context"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/authz"
	"tocsin/fsm/model"
)

// resolveScope looks up the named teams in the active configuration. It returns an error if none of
// them exists, or if the route is closed to teams. On a route for viewers, the teams have only
// their Name set.
func (g *Gate) resolveScope(names []string, policy Policy) (config.Scope, *model.Error) {
	var named config.Scope
	for _, name := range names {
		named = append(named, &config.Team{Name: name})
	}
	switch {
	case len(names) == 0 || policy.RequiredRole() == Viewer:
		return named, nil
	case !policy.OpenToTeams:
		return named, TeamError(named, "this request affects the whole cluster")
	}
	var scope config.Scope
	for _, name := range names {
		if t := g.teams()[name]; t != nil {
			scope = append(scope, t)
		}
	}
	if len(scope) == 0 {
		return named, TeamError(named, config.ExtensionsFile+" has no such team")
	}
	return scope, nil
}

// TeamError returns the error for a request that would affect something outside the caller's teams.
// The detail is appended to the message.
func TeamError(scope config.Scope, detail string) *model.Error {
	err := scope.Deny(detail)
	err.Cause = reason(reasonRole)
	return err
}

// ScopeOf returns the teams that the request is restricted to. These are the teams in which the
// caller has the route's role, unless the caller has that role in the whole cluster.
func ScopeOf(ctx context.Context) config.Scope { return callerOf(ctx).scope }

// CheckReceiverTest returns an error if the caller is restricted to teams that do not own the
// receiver.
func CheckReceiverTest(ctx context.Context, receiver string) error {
	if c := Caller(ctx); !c.MayTest(receiver) {
		return TeamError(c.Scope, "the names of its receivers begin with "+c.Scope.Names()+"/")
	}
	return nil
}

// Caller returns the actor and the teams of a request.
func Caller(ctx context.Context) authz.Caller {
	return authz.Caller{Actor: Actor(ctx), Scope: ScopeOf(ctx), IsAdmin: May(ctx, Admin)}
}

// CallerAt returns the Caller that the request would have at a route with the given policy. A
// preview needs it, because a route for viewers does not look up the caller's teams. CallerAt does
// not check the caller's role; see MayCall.
func CallerAt(ctx context.Context, policy Policy) (authz.Caller, error) {
	c := authz.Caller{Actor: Actor(ctx)}
	a, ok := ctx.Value(admissionKey{}).(admission)
	if !ok {
		return c, nil
	}
	identity := callerOf(ctx)
	teams, _ := policy.match(identity.grants, identity.anonymous)
	scope, denied := a.gate.resolveScope(teams, policy)
	if denied != nil {
		return c, denied
	}
	c.Scope = scope
	return c, nil
}
