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

// Authorize checks a write that does not arrive as an HTTP request. It returns ctx with the caller
// that the token secret identifies, or with the anonymous caller if secret is empty. It returns an
// error if the token is invalid, or if the caller lacks the required role. If the token belongs to
// a team, the code that calls Authorize must limit the write to the team that TeamOf returns.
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

// AuthorizeActor checks a write that some node accepted from actor at the given time, against this
// node's tokens and policy. It returns an error if the token has been revoked, or if the actor
// lacks the required role. The accepting node has already checked the secret, the password and the
// team.
func (s *Store) AuthorizeActor(actor model.Actor, at time.Time, required Role) error {
	snap := s.current()
	if actor.Name == Anonymous || actor.Name == Local && snap.policy.LoopbackOff {
		return requireRole(required, "anonymous requests have", snap.policy.Anonymous)
	}
	name, ok := strings.CutPrefix(actor.Name, "token:")
	if !ok {
		return nil
	}
	for _, t := range snap.byID {
		if t.Name == name && !t.Expired(at) {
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

// admission holds what Reauthorize needs to repeat the gate's check.
type admission struct {
	gate     *Gate
	request  *http.Request
	required requirement
}

type admissionKey struct{}

// Reauthorize checks the request of ctx again, against the current tokens and policy. Call it
// before a write if the tokens or the policy may have changed since the request arrived, for
// example because the node was behind or the client delayed the body. It returns nil if the request
// is still allowed, or if ctx belongs to no request.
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

// Revocable reports whether ctx belongs to a request that a change of tokens or policy could
// forbid. That excludes the admin socket, posts of alerts, and routes that need no role.
func Revocable(ctx context.Context) bool {
	a, ok := ctx.Value(admissionKey{}).(admission)
	return ok && a.required.role != None && !strings.HasPrefix(Actor(ctx).Name, "unix")
}

// Remote reports whether a request is Revocable and does not come from this node's own machine.
func Remote(ctx context.Context) bool { return Revocable(ctx) && Actor(ctx).Name != Local }
