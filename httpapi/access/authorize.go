package access

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Authorize checks a write that does not arrive as an HTTP request, and returns a copy of ctx that
// carries the caller. The token secret identifies the caller; an empty secret means an anonymous
// caller. Authorize returns an error if the token is invalid or lacks the required role.
//
// Authorize does not know what the write affects. If the token belongs to a team, the calling code
// must restrict the write to that team; see ScopeOf.
func (s *Store) Authorize(ctx context.Context, secret string, required Role, teams config.Teams) (context.Context, error) {
	snap := s.current()
	identity := anonymousCaller("", snap)
	subject := "anonymous requests have"
	if secret != "" {
		t, err := s.find(snap, secret)
		if err != nil {
			return nil, err
		}
		identity, subject = tokenCaller(t), "the token has"
		if t.Team != "" {
			if teams[t.Team] == nil {
				return nil, fmt.Errorf("%s has no team %s", config.ExtensionsFile, t.Team)
			}
			identity.scope = config.Scope{teams[t.Team]}
		}
	}
	if err := requireRole(required, subject, identity.grants[0].role); err != nil {
		return nil, err
	}
	return identity.attach(ctx), nil
}

// AuthorizeActor checks a write again that a node has accepted earlier, this time against this
// node's tokens and policy. It returns an error if the actor's token has been revoked, if the token
// had expired by acceptedAt, or if the actor lacks the required role in any of actor.Teams. The
// accepting node has already checked the secret, the password and the groups, and has determined
// the teams.
func (s *Store) AuthorizeActor(actor model.Actor, acceptedAt time.Time, required Role) error {
	snap := s.current()
	if actor.Name == Anonymous {
		return requireRole(required, "anonymous requests have", snap.configured.anonymousRole())
	}
	if actor.Person {
		return requireGrant(required, actor.Teams, snap.configured.grantsOf(actor))
	}
	name, ok := strings.CutPrefix(actor.Name, "token:")
	if !ok {
		return nil
	}
	// A stored token and one in tocsin.yml can have the same name. The latter counts even if this
	// node cannot read its secret.
	var grants []grant
	for _, t := range snap.byID {
		if t.Name == name && !t.Expired(acceptedAt) {
			grants = append(grants, grant{role: t.Role, team: t.Team})
		}
	}
	for _, t := range snap.configured.Tokens {
		if t.Name == name {
			grants = append(grants, grant{role: roleNamed(t.Role), team: t.Team})
		}
	}
	if len(grants) == 0 {
		return errUnknownToken
	}
	return requireGrant(required, actor.Teams, grants)
}

// requireGrant returns an error unless the grants give the required role in all of the teams.
func requireGrant(required Role, teams model.TeamSet, grants []grant) error {
	isGranted := func(team string) bool {
		return slices.ContainsFunc(grants, func(g grant) bool { return g.role.Allows(required) && (g.team == "" || g.team == team) })
	}
	if !teams.Every(isGranted) {
		return fmt.Errorf("requires the %s role for %s, which the author no longer has", required, cmp.Or(teams, "the whole cluster"))
	}
	return nil
}

func requireRole(required Role, subject string, have Role) error {
	if !have.Allows(required) {
		return fmt.Errorf("requires the %s role, but %s the %s role", required, subject, have)
	}
	return nil
}

// admission holds the arguments that Reauthorize needs in order to call Gate.admit again.
type admission struct {
	gate    *Gate
	request *http.Request
	policy  Policy
	// scope is the scope with which the request was admitted.
	scope config.Scope
}

type admissionKey struct{}

// Reauthorize checks the request that ctx belongs to against the current tokens and policy. Call it
// before a write if they may have changed since the request arrived, for example because the node
// had to catch up or the client delayed the body. It returns nil if the request is still allowed,
// or if ctx does not belong to a request.
func Reauthorize(ctx context.Context) error {
	a, ok := ctx.Value(admissionKey{}).(admission)
	if !ok {
		return nil
	}
	identity, err := a.gate.admit(a.request, a.policy)
	if err != nil {
		return err
	}
	// The handler has checked the write against the earlier scope, so that scope must still apply.
	current := identity.scope
	if current.IsRestricted() &&
		(!a.scope.IsRestricted() || slices.ContainsFunc(a.scope, func(t *config.Team) bool { return !current.Includes(t.Name) })) {
		return TeamError(current, "that has changed during this request; try again")
	}
	return nil
}

// Revocable reports whether the request that ctx belongs to should be checked again after a change
// of tokens or policy. It returns false for requests on the admin socket, for posts of alerts, and
// for routes that need no role.
func Revocable(ctx context.Context) bool {
	a, ok := ctx.Value(admissionKey{}).(admission)
	return ok && a.policy.RequiredRole() != None && !strings.HasPrefix(Actor(ctx).Name, "unix")
}

// Remote reports whether the request is revocable (see Revocable) and is not a local reload.
func Remote(ctx context.Context) bool { return Revocable(ctx) && Actor(ctx).Name != Local }
