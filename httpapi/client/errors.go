package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// Error is an error response from a node.
type Error struct {
	// Status is the HTTP status code.
	Status int
	// Message is the node's error message.
	Message string
	// Hint is the most likely fix. It may be empty.
	Hint string
	// Problems lists the errors in a rejected configuration.
	Problems model.ConfigProblems
}

// Error returns the message, followed by the hint on its own line.
func (e *Error) Error() string {
	if e.Hint == "" {
		return e.Message
	}
	return e.Message + "\nHint: " + e.Hint
}

func hasStatus(err error, statuses ...int) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(statuses, e.Status)
}

// IsNotFound reports whether err is a 404 response.
func IsNotFound(err error) bool { return hasStatus(err, http.StatusNotFound) }

// IsUnsupported reports whether err is how Alertmanager responds to a path of Tocsin's own API.
func IsUnsupported(err error) bool {
	return hasStatus(err, http.StatusNotFound, http.StatusNotImplemented)
}

// IsUnavailable reports whether the node responded with 503, as it does without a quorum.
func IsUnavailable(err error) bool { return hasStatus(err, http.StatusServiceUnavailable) }

// noQuorumPrefix starts the message of a 503 response that is caused by a lost quorum. A busy or
// stopping node also responds with 503, but with a different message.
const noQuorumPrefix = "no quorum"

// IsNoQuorum reports whether the request failed because the cluster has no quorum.
func IsNoQuorum(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Status == http.StatusServiceUnavailable && strings.HasPrefix(e.Message, noQuorumPrefix)
}

// transportCause strips the method and URL from err, because the URL may contain a password.
func transportCause(err error) error {
	var wrapped *url.Error
	if errors.As(err, &wrapped) {
		err = wrapped.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return errTimeout
	}
	return err
}

var errTimeout = errors.New("timed out")

// transportError returns the error for a request that got no response.
func (n *node) transportError(r request, err error) error {
	var dial *net.OpError
	unsent := errors.As(err, &dial) && dial.Op == "dial"
	err = transportCause(err)
	switch {
	case strings.Contains(err.Error(), "certificate"): // crypto/tls exports no type for a peer's alert
		return fmt.Errorf("cannot reach %s: %w\nHint: pass the CA and your client certificate with --http.config.file; "+
			"see `tocsin help access`", n.displayAddress, err)
	case r.method != http.MethodGet && !unsent:
		return fmt.Errorf("no response from %s: %w\nHint: the request may have taken effect, so check before you repeat it",
			n.displayAddress, err)
	case errors.Is(err, errTimeout):
		return fmt.Errorf("no response from %s in time\nHint: increase --timeout, or select another node with --address", n.displayAddress)
	}
	return fmt.Errorf("cannot reach %s: %w\nHint: check that the node is running, or select another node with --address or TOCSIN_ADDRESS",
		n.displayAddress, err)
}

// responseError converts an error response to an *Error.
func responseError(resp *http.Response, body []byte) error {
	e := parseErrorBody(body)
	e.Status = resp.StatusCode
	e.Message = cmp.Or(e.Message, "the node responded with "+resp.Status)
	e.Hint = cmp.Or(e.Hint, defaultHint(resp))
	return e
}

// maxErrorTextBytes limits the length of a plain-text error message. It is generous because a
// failed reload lists every problem in the file.
const maxErrorTextBytes = 16 << 10

// parseErrorBody parses the error formats of both APIs: a JSON string, a JSON object or plain text.
func parseErrorBody(body []byte) *Error {
	var text string
	if json.Unmarshal(body, &text) == nil {
		return &Error{Message: strings.TrimSpace(text)}
	}
	var object struct {
		Message, Error, Hint string
		Problems             model.ConfigProblems
	}
	if json.Unmarshal(body, &object) == nil {
		return &Error{Message: cmp.Or(object.Message, object.Error), Hint: object.Hint, Problems: object.Problems}
	}
	if len(body) > 0 && body[0] != '<' {
		return &Error{Message: strings.TrimSpace(string(body[:min(len(body), maxErrorTextBytes)]))}
	}
	return &Error{}
}

func defaultHint(resp *http.Response) string {
	switch resp.StatusCode {
	case http.StatusUnauthorized:
		return "pass a token with --token-file or TOCSIN_TOKEN_FILE, or a user with --address=http://USER:PASSWORD@HOST:PORT"
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		if resp.Request != nil && strings.Contains(resp.Request.URL.Path, rootAdmin) && resp.Header.Get("Content-Type") != "application/json" {
			return "check that --address is a Tocsin node, with its route prefix if it has one"
		}
	case http.StatusTooManyRequests:
		return "try again later"
	case http.StatusServiceUnavailable:
		return "check `tocsin status`, then try again"
	}
	return ""
}
