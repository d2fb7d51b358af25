package access

import (
	"errors"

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

// noTokenError returns the error for an anonymous request to a route that requires a higher role.
// If the cluster has tokens, the error asks the client for one (401). Otherwise it denies access
// (403).
func noTokenError(required requirement, hasTokens, loopbackOff bool) *model.Error {
	localHint := "requests from the node itself need no token"
	if loopbackOff {
		localHint = "on the node itself, `sudo tocsin` uses the admin socket, which needs no token"
	}
	if hasTokens {
		return &model.Error{
			Kind: model.ErrUnauthenticated, Message: "this requires a token with the " + required.role.String() + " role", Cause: reason(reasonNoToken),
			Hint: "pass the token with --token-file or as `Authorization: Bearer`, or sign in with it in a browser; " + localHint,
		}
	}
	text := "this requires a token with the " + required.role.String() + " role, or a request from the node itself"
	if required.adminAPI && required.role == Admin {
		text = "this change is only accepted from the node itself"
	}
	hint := "run the command on the node itself, against 127.0.0.1 and not through a proxy, or create a token there with `tocsin token create`"
	if loopbackOff {
		hint = "loopback is not trusted (see `tocsin access show`): run the command with sudo on the node itself to use the admin socket, or create a token there with `tocsin token create`"
	}
	return &model.Error{Kind: model.ErrPermissionDenied, Message: text, Cause: reason(reasonNoToken), Hint: hint}
}

func wrongRoleError(have, required Role) *model.Error {
	return &model.Error{
		Kind: model.ErrPermissionDenied, Message: "this requires the " + required.String() + " role, but you have the " + have.String() + " role", Cause: reason(reasonRole),
		Hint: "create a suitable token with `tocsin token create --role " + required.String() + "` on a node",
	}
}
