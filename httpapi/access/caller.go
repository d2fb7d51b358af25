package access

import (
	"context"
	"slices"
	"strings"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// grant is a role, in the whole cluster or in one team.
type grant struct {
	role Role
	team string
}

// caller is the identity of a request.
type caller struct {
	actor model.Actor
	// grants has one entry, except for a person, who can have any number.
	grants []grant
	// scope holds the teams that the current request is restricted to.
	scope config.Scope
	// anonymous is set if the caller has no credentials and is not on the admin socket.
	anonymous bool
	// hasSession is set for a person who was identified by the session cookie.
	hasSession bool
	// hasUnknownSecret is set if the request has a bearer token or a password that was ignored.
	hasUnknownSecret bool
}

func anonymousCaller(address string, snap *snapshot) caller {
	return caller{
		actor:     model.Actor{Name: Anonymous, Address: address},
		grants:    []grant{{role: snap.configured.anonymousRole()}},
		anonymous: true,
	}
}

func tokenCaller(t *Token) caller {
	return caller{actor: model.Actor{Name: "token:" + t.Name}, grants: []grant{{role: t.Role, team: t.Team}}}
}

type callerKey struct{}

// attach returns a copy of ctx that carries the caller.
func (c caller) attach(ctx context.Context) context.Context {
	return context.WithValue(WithActor(ctx, c.actor), callerKey{}, c)
}

// callerOf returns the caller in ctx. Without one, it returns a caller that has no role.
func callerOf(ctx context.Context) caller {
	c, _ := ctx.Value(callerKey{}).(caller)
	return c
}

// The names of actors without credentials.
const (
	// Local is the actor of a reload that was requested on the node's own machine.
	Local = model.ActorLocal
	// Anonymous is the actor of any other request from the network.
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

// DisplayName names the actor of a request for a reader who does not know the audit log's notation.
func DisplayName(a model.Actor) string {
	switch kind, _, _ := strings.Cut(a.Name, ":"); {
	case SignedIn(a) != "":
		return SignedIn(a)
	case kind == "unix" || kind == model.ActorLocal:
		return "a user on a Tocsin node"
	default:
		return "an anonymous user"
	}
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

// May reports whether the caller in ctx has the permissions of the required role. A team's admin is
// not an admin of the cluster. The web UI uses May to hide actions; the Gate enforces access.
func May(ctx context.Context, required Role) bool {
	return required == None || slices.ContainsFunc(callerOf(ctx).grants, func(g grant) bool {
		return g.role.Allows(required) && (required != Admin || g.team == "")
	})
}

// CanSignOut reports whether deleting the session cookie may sign the caller in ctx out.
func CanSignOut(ctx context.Context) bool {
	return callerOf(ctx).hasSession || strings.HasPrefix(Actor(ctx).Name, "token:")
}
