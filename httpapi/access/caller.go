package access

import (
	"context"
	"strings"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// caller is the identity of a request.
type caller struct {
	actor model.Actor
	role  Role
	// team is the team of the caller's token, or nil.
	team *config.Team
	// anonymous is set if the caller has no credentials and is not on a trusted local connection.
	anonymous bool
}

// attach returns a copy of ctx that carries the caller.
func (c *caller) attach(ctx context.Context) context.Context {
	if c.team != nil {
		ctx = context.WithValue(ctx, teamKey{}, c.team)
	}
	return WithRole(WithActor(ctx, c.actor), c.role)
}

// isTokenless reports whether the caller is identified only by its address: it is anonymous, or
// local over loopback.
func (c *caller) isTokenless() bool { return c.anonymous || c.actor.Name == Local }

// The names of actors without credentials.
const (
	// Local is the actor of a request over trusted loopback.
	Local = model.ActorLocal
	// Anonymous is the actor of a request from any untrusted address.
	Anonymous = "anonymous"
)

// SignedIn returns the name of the actor's token or user, or "" if the actor has no credentials.
func SignedIn(a model.Actor) string {
	kind, name, _ := strings.Cut(a.Name, ":")
	if kind != "token" && kind != "user" {
		return ""
	}
	return name
}

type actorKey struct{}

// WithActor returns a copy of ctx that carries a.
func WithActor(ctx context.Context, a model.Actor) context.Context {
	return context.WithValue(ctx, actorKey{}, a)
}

// Actor returns the actor in ctx. The zero Actor stands for Tocsin itself.
func Actor(ctx context.Context) model.Actor {
	a, _ := ctx.Value(actorKey{}).(model.Actor)
	return a
}

type roleKey struct{}

// WithRole returns a copy of ctx that carries the caller's role.
func WithRole(ctx context.Context, r Role) context.Context {
	return context.WithValue(ctx, roleKey{}, r)
}

// May reports whether the caller in ctx has the permissions of the required role. A team's admin is
// not an admin of the cluster. The web UI uses May to hide actions; the Gate enforces access.
func May(ctx context.Context, required Role) bool {
	r, _ := ctx.Value(roleKey{}).(Role)
	return r.Allows(required) && (required != Admin || TeamOf(ctx) == nil)
}
