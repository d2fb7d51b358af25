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
// error if the token is invalid, or if the caller lacks the role need. If the token belongs to a
// team, the caller of Authorize must keep the write within TeamOf.
func (s *Store) Authorize(ctx context.Context, secret string, need Role, teams config.Teams) (context.Context, error) {
	n := s.current()
	who := caller{actor: model.Actor{Name: Anonymous}, role: n.policy.Anonymous}
	subject := "anonymous requests have"
	if secret != "" {
		t, err := s.find(n, secret)
		if err != nil {
			return nil, err
		}
		who, subject = caller{actor: model.Actor{Name: "token:" + t.Name}, role: t.Role}, "the token has"
		if who.team = teams[t.Team]; t.Team != "" && who.team == nil {
			return nil, fmt.Errorf("%s has no team %s", config.ExtensionsFile, t.Team)
		}
	}
	if err := requireRole(need, subject, who.role); err != nil {
		return nil, err
	}
	return who.attach(ctx), nil
}

// AuthorizeActor checks a write that some node accepted from actor at the given time, against this
// node's tokens and policy. It returns an error if the token has been revoked, or if the actor
// lacks the role need. The accepting node has already checked the secret, the password and the
// team.
func (s *Store) AuthorizeActor(actor model.Actor, at time.Time, need Role) error {
	n := s.current()
	if actor.Name == Anonymous || actor.Name == Local && n.policy.LoopbackOff {
		return requireRole(need, "anonymous requests have", n.policy.Anonymous)
	}
	name, ok := strings.CutPrefix(actor.Name, "token:")
	if !ok {
		return nil
	}
	for _, t := range n.byID {
		if t.Name == name && !t.Expired(at) {
			return requireRole(need, "the token has", t.Role)
		}
	}
	return errUnknownToken
}

func requireRole(need Role, subject string, have Role) error {
	if !have.Allows(need) {
		return fmt.Errorf("requires the %s role, but %s the %s role", need, subject, have)
	}
	return nil
}

// admission holds what Reauthorize needs to repeat the gate's check.
type admission struct {
	gate    *Gate
	request *http.Request
	need    requirement
}

type admissionKey struct{}

// Reauthorize checks the request of ctx again, against the current tokens and policy. Call it
// before a write if these may have changed since the request arrived: the node may have been
// behind, or the client may have delayed the body. It returns nil if the request is still allowed,
// or if ctx belongs to no request.
func Reauthorize(ctx context.Context) error {
	a, ok := ctx.Value(admissionKey{}).(admission)
	if !ok {
		return nil
	}
	if _, err := a.gate.admit(a.request, a.need); err != nil {
		return err
	}
	return nil
}

// Revocable reports whether ctx belongs to a request that a change of tokens or policy could
// forbid. That excludes the admin socket, posts of alerts, and routes that need no role.
func Revocable(ctx context.Context) bool {
	a, ok := ctx.Value(admissionKey{}).(admission)
	return ok && a.need.role != None && !strings.HasPrefix(Actor(ctx).Name, "unix")
}

// Remote reports whether a request is Revocable and does not come from this node's own machine.
func Remote(ctx context.Context) bool { return Revocable(ctx) && Actor(ctx).Name != Local }
