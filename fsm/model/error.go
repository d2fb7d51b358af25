package model

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrorKind classifies an [Error] by what the caller can do about it. Each kind is itself an
// error, so errors.Is(err, ErrConflict) tests for it.
type ErrorKind string //nolint:errname // its values are the sentinel errors below

// The kinds of [Error].
const (
	// ErrInvalid means that the request is wrong, and that repeating it will not help.
	ErrInvalid ErrorKind = "invalid request"
	// ErrNotFound means that the request names an object that does not exist.
	ErrNotFound ErrorKind = "not found"
	// ErrConflict means that the object has changed since the caller read it.
	ErrConflict ErrorKind = "changed concurrently"
	// ErrLimit means that the request would exceed a limit.
	ErrLimit ErrorKind = "limit reached"
	// ErrUnavailable means that nothing was written, and that a retry may succeed.
	ErrUnavailable ErrorKind = "temporarily unavailable"
	// ErrUnknownOutcome means that the write may or may not take effect.
	ErrUnknownOutcome ErrorKind = "the outcome is unknown: the cluster did not confirm the write in time, and it may still take effect; " +
		"check before you repeat it"
	// ErrUnauthenticated means that the request needs a valid token.
	ErrUnauthenticated ErrorKind = "authentication required"
	// ErrPermissionDenied means that the caller is not allowed to make the request.
	ErrPermissionDenied ErrorKind = "permission denied"
	// ErrThrottled means that the caller has failed to authenticate too often.
	ErrThrottled ErrorKind = "too many failed attempts"
)

// Error returns the default message of the kind.
func (k ErrorKind) Error() string { return string(k) }

// Error is a failure that a user of the API can act on. It is created where the failure arises,
// and each API maps its kind to a status. Any other error is an internal error, whose text is
// logged but not sent to clients. An Error must not be modified once it has been returned.
type Error struct {
	Kind ErrorKind
	// Message is shown to clients, so it must not contain secrets. It defaults to the text of Kind.
	Message string
	// Hint is the most likely fix. It is optional.
	Hint string
	// RetryAfter is the delay after which a retry may succeed, or 0 if that is not known.
	RetryAfter time.Duration
	// Cause is logged, but never shown to clients. It is optional.
	Cause error
}

// Errorf returns an *Error of the given kind with a formatted message.
func Errorf(kind ErrorKind, format string, args ...any) error {
	return &Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}

// NoQuorum returns the error for a write that was not applied because the cluster has no quorum.
// The argument is the name or address of the last known leader, or empty. Clients recognize the
// error by the prefix "no quorum".
func NoQuorum(leader string) *Error {
	problem := "the cluster has no leader"
	if leader != "" {
		problem = "the last known leader, " + leader + ", did not confirm the write"
	}
	return &Error{
		Kind:    ErrUnavailable,
		Message: "no quorum: " + problem + ", so nothing was written; alerting continues",
		Hint:    "start the nodes that `tocsin status` shows as missing; if most of them are permanently lost, see `tocsin help recover`",
	}
}

// Error returns the message, without the hint and the cause.
func (e *Error) Error() string { return cmp.Or(e.Message, string(e.Kind)) }

// Is reports whether target is the kind of e.
func (e *Error) Is(target error) bool { return target == e.Kind }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// Temporary reports whether the failure was caused by the cluster rather than by the request. If
// so, the same request may succeed later.
func (e *Error) Temporary() bool { return e.Kind == ErrUnavailable || e.Kind == ErrUnknownOutcome }

// AsError converts err to an *Error that may be shown to clients. It returns false if err is nil or
// an internal error.
//
// The kind is that of the outermost *Error or ErrorKind in err's chain; an expired deadline counts
// as ErrUnknownOutcome. The message is normally the whole text of err. A temporary error is the
// exception: the context that was added by wrapping it describes the cluster's internals, and so
// appears only in Cause.
func AsError(err error) (*Error, bool) {
	var (
		e     Error
		found *Error
	)
	switch {
	case errors.As(err, &found):
		e = *found
	case errors.As(err, &e.Kind):
	case errors.Is(err, context.DeadlineExceeded):
		e.Kind = ErrUnknownOutcome
	default:
		return nil, false
	}
	if e.Temporary() {
		e.Message = e.Error()
	} else {
		e.Message = err.Error()
	}
	if err != error(found) { //nolint:errorlint // tests whether err itself is the *Error, without a wrapper
		e.Cause = err
	}
	return &e, true
}

// ErrQuorumLost accompanies ErrUnknownOutcome if the node has no quorum any more. The write may be in a log that
// is committed only when the quorum returns.
var ErrQuorumLost = errors.New("the quorum was lost during the write")

// IsNoQuorum reports whether err says that nothing was written for lack of a quorum. Such an error has
// a method NoQuorum that returns true.
func IsNoQuorum(err error) bool {
	var e interface{ NoQuorum() bool }
	return errors.As(err, &e) && e.NoQuorum()
}

// IsTemporary reports whether err is of the kind ErrUnavailable or ErrUnknownOutcome.
func IsTemporary(err error) bool {
	e, ok := AsError(err)
	return ok && e.Temporary()
}
