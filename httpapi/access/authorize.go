package access

import (
	"context"
	"fmt"
	"net/http"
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
// must restrict the write to that team; see TeamOf.
func (s *Store) Authorize(ctx context.Context, secret string, required Role, teams config.Teams) (context.Context, error) {
	snap := s.current()
	identity := caller{actor: model.Actor{Name: Anonymous}, role: snap.policy.Anonymous}
	subject := "anonymous requests have"
	if secret != "" {
		t, err := s.find(snap, secret)
		if err != nil {
			return nil, err
		}
		identity, subject = caller{actor: model.Actor{Name: "token:" + t.Name}, role: t.Role}, "the token has"
		if identity.team = teams[t.Team]; t.Team != "" && identity.team == nil {
			return nil, fmt.Errorf("%s has no team %s", config.ExtensionsFile, t.Team)
		}
	}
	if err := requireRole(required, subject, identity.role); err != nil {
		return nil, err
	}
	return identity.attach(ctx), nil
}

// AuthorizeActor checks a write again that a node has accepted earlier, this time against this
// node's tokens and policy. It returns an error if the actor's token has been revoked, if the token
// had expired by acceptedAt, or if the actor lacks the required role. The accepting node has
// already checked the secret, the password and the team.
func (s *Store) AuthorizeActor(actor model.Actor, acceptedAt time.Time, required Role) error {
	snap := s.current()
	if actor.Name == Anonymous || actor.Name == Local && snap.policy.LoopbackOff {
		return requireRole(required, "anonymous requests have", snap.policy.Anonymous)
	}
	name, ok := strings.CutPrefix(actor.Name, "token:")
	if !ok {
		return nil
	}
	for _, t := range snap.byID {
		if t.Name == name && !t.Expired(acceptedAt) {
			return requireRole(required, "the token has", t.Role)
		}
	}
	return errUnknownToken
}

func requireRole(required Role, subject string, have Role) error {
	if !have.Allows(required) {
		return fmt.Errorf("requires the %s role, but %s the %s role", required, subject, have)
	}
	return nil
}

// admission holds the arguments that Reauthorize needs in order to call Gate.admit again.
type admission struct {
	gate     *Gate
	request  *http.Request
	required requirement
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
	if _, err := a.gate.admit(a.request, a.required); err != nil {
		return err
	}
	return nil
}

// Revocable reports whether the request that ctx belongs to should be checked again after a change
// of tokens or policy. It returns false for requests on the admin socket, for posts of alerts, and
// for routes that need no role.
func Revocable(ctx context.Context) bool {
	a, ok := ctx.Value(admissionKey{}).(admission)
	return ok && a.required.role != None && !strings.HasPrefix(Actor(ctx).Name, "unix")
}

// Remote reports whether the request is revocable (see Revocable) and its actor is not Local.
func Remote(ctx context.Context) bool { return Revocable(ctx) && Actor(ctx).Name != Local }
