package access

import (
	"cmp"
	"errors"
	"slices"

	"tocsin/fsm/model"
)

// reason is the cause of an access error, and the value of the metric label "reason".
type reason string

func (r reason) Error() string { return string(r) }

// reasonOf returns the reason of an error that this package created.
func reasonOf(e *model.Error) string { return e.Cause.Error() }

// IsDenied reports whether err rejects a request because of its credentials.
func IsDenied(err error) bool {
	return errors.Is(err, model.ErrUnauthenticated) || errors.Is(err, model.ErrPermissionDenied) || errors.Is(err, model.ErrThrottled)
}

// LacksToken reports whether err rejects an anonymous request that a token could allow.
func LacksToken(err error) bool { return errors.Is(err, reason(reasonNoToken)) }

// The values of the metric label "reason".
const (
	reasonUnknown   = "unknown_token"
	reasonExpired   = "expired_token"
	reasonThrottled = "throttled"
	reasonNoToken   = "no_token"
	reasonRole      = "role"
)

var reasons = [...]string{reasonUnknown, reasonExpired, reasonThrottled, reasonNoToken, reasonRole}

func badTokenError(err error) *model.Error {
	cause := reasonUnknown
	if errors.Is(err, errExpiredToken) {
		cause = reasonExpired
	}
	return &model.Error{
		Kind: model.ErrUnauthenticated, Message: err.Error(), Cause: reason(cause),
		Hint: "run `tocsin token list` on a node to see the valid tokens",
	}
}

func throttledError() *model.Error {
	return &model.Error{
		Kind: model.ErrThrottled, Message: "too many requests with an invalid token from this address",
		Hint: "try again in a minute, with a valid token", RetryAfter: failureInterval, Cause: reason(reasonThrottled),
	}
}

// anonymousError returns the error for an anonymous request to a route that requires a higher role.
func anonymousError(identity caller, policy Policy, snap *snapshot, hasSocket bool) *model.Error {
	c := snap.configured
	err := noTokenError(policy, snap.hasTokens() || c.provider != nil, hasSocket)
	switch {
	case identity.hasUnknownSecret:
		err.Message += ", and the request has an unknown token"
	case c.provider != nil && policy.WebUI:
		err.Message = "this requires the " + policy.RequiredRole().String() + " role"
	}
	return err
}

// socketHint names the flag, because the CLI finds the socket only in the usual data directories.
const socketHint = "on a node, `sudo tocsin` needs no token (with your own unit and --storage.path, add `--address unix:///DIR/admin.sock`)"

// noSocketHint takes the place of socketHint on a node that has no admin socket.
const noSocketHint = "this node has no admin socket, " +
	"so `sudo` does not help until you set --web.admin-socket to a short path on a local disk, " +
	"and add `--address unix:///PATH` on the node"

// noTokenError asks the client for a token (401) if there is any that it could have. Otherwise it
// denies access (403).
func noTokenError(policy Policy, hasTokens, hasSocket bool) *model.Error {
	local := socketHint
	if !hasSocket {
		local = noSocketHint
	}
	err := &model.Error{
		Kind:    model.ErrUnauthenticated,
		Message: "this requires a token with the " + policy.RequiredRole().String() + " role",
		Cause:   reason(reasonNoToken),
		Hint:    "pass the token with --token-file or as `Authorization: Bearer`, or sign in with it in a browser; " + local,
	}
	if !hasTokens {
		err.Kind = model.ErrPermissionDenied
		err.Hint = local + "; run the command there, or create a token with `tocsin token create`"
	}
	return err
}

func wrongRoleError(identity caller, required Role) *model.Error {
	if len(identity.grants) == 0 {
		return noGrantError(identity.actor)
	}
	have := slices.MaxFunc(identity.grants, func(a, b grant) int { return cmp.Compare(a.role, b.role) }).role
	hint := "create a suitable token with `tocsin token create --role " + required.String() + "` on a node"
	if identity.actor.Person {
		hint = grantHint
	}
	return &model.Error{
		Kind:    model.ErrPermissionDenied,
		Message: "this requires the " + required.String() + " role, but you have the " + have.String() + " role",
		Cause:   reason(reasonRole),
		Hint:    hint,
	}
}

const grantHint = "an administrator can add one of your groups to access.grants in tocsin.yml"

func noGrantError(person model.Actor) *model.Error {
	return &model.Error{
		Kind:    model.ErrPermissionDenied,
		Message: "the user " + SignedIn(person) + " is in no group that `access.grants` names",
		Cause:   reason(reasonRole),
		Hint:    grantHint,
	}
}
