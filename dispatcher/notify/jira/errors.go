package jira

import (
	"errors"
	"fmt"
	"net/http"

	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/notify/response"
)

// statusError is a response with a status other than 2xx.
type statusError struct {
	status int
	body   []byte
}

func (e *statusError) Error() string {
	return fmt.Sprintf("unexpected status code %d: %s", e.status, e.body)
}

// classOf returns the class of the status in err, or 0 if there is none.
func classOf(err error) response.Class {
	if e, ok := errors.AsType[*statusError](err); ok {
		return response.Classify(catalog.Lookup("jira").Responses, response.Response{Status: e.status}).Class
	}
	return 0
}

func hasStatus(err error, status int) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.status == status
}

// errNoTransition means that an issue does not offer the configured transition.
var errNoTransition = errors.New("the issue does not have this transition")

// isRejection reports whether err is a permanent rejection: the same request would fail again,
// although a different request may succeed.
func isRejection(err error) bool {
	return classOf(err).IsFinal() && !hasStatus(err, http.StatusUnauthorized) || errors.Is(err, errNoTransition)
}

// noResponseError marks a request that got no complete response.
type noResponseError struct{ error }

func (u noResponseError) Unwrap() error { return u.error }

// errNotJSON means that a request succeeded, but its response cannot be decoded.
var errNotJSON = errors.New("the response is not the expected JSON")
