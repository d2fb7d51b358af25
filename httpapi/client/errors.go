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
	"strings"

	"tocsin/fsm/model"
)

// Error is a node's refusal.
type Error struct {
	// Status is the HTTP status code.
	Status int
	// Message is what the node said.
	Message string
	// Next is what to do about it; may be empty.
	Next string
	// Problems are what is wrong with a configuration.
	Problems model.ConfigProblems
}

// Error is the message and the next step, on one line.
func (e *Error) Error() string {
	if e.Next == "" {
		return e.Message
	}
	return e.Message + ": " + e.Next
}

// IsNotFound reports whether err is a node's word that something is not there.
func IsNotFound(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Status == http.StatusNotFound
}

// noQuorum is how both APIs begin to say that there is no quorum. A node that is busy
// or stopping answers with the same status, and other words.
const noQuorum = "no quorum"

// IsNoQuorum reports whether the node answered that the cluster takes no writes now.
func IsNoQuorum(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Status == http.StatusServiceUnavailable && strings.HasPrefix(e.Message, noQuorum)
}

// reasonOf is err without the method and the address, which may hold a password.
func reasonOf(err error) error {
	var wrapped *url.Error
	if errors.As(err, &wrapped) {
		err = wrapped.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return errLate
	}
	return err
}

var errLate = errors.New("no answer in time")

// unreachable explains a call that got no answer.
func (n *node) unreachable(r request, err error) error {
	var dial *net.OpError
	unsent := errors.As(err, &dial) && dial.Op == "dial"
	err = reasonOf(err)
	switch {
	case r.method != http.MethodGet && !unsent:
		return fmt.Errorf("%s took the request and did not answer it: %w: it may have taken effect, so check before you repeat it", n.shown, err)
	case errors.Is(err, errLate):
		return fmt.Errorf("no answer from %s in time: give more with --timeout, or ask another node with --address", n.shown)
	}
	return fmt.Errorf("cannot reach %s: %w: check that the node runs, or name another one with --address or TOCSIN_ADDRESS", n.shown, err)
}

// refusal reads the error shapes that the APIs use: a JSON string, an object
// with a message, or plain text.
func refusal(resp *http.Response, body []byte) error {
	e := refusalText(body)
	e.Status = resp.StatusCode
	e.Message = cmp.Or(e.Message, "the node answered "+resp.Status)
	e.Next = cmp.Or(e.Next, nextStep(resp))
	return e
}

// maxText bounds what is shown of a plain text. A reload lists all that is wrong with
// a file.
const maxText = 16 << 10

func refusalText(body []byte) *Error {
	var text string
	if json.Unmarshal(body, &text) == nil {
		return &Error{Message: strings.TrimSpace(text)}
	}
	var object struct {
		Message, Error, Hint string
		Problems             model.ConfigProblems
	}
	if json.Unmarshal(body, &object) == nil {
		return &Error{Message: cmp.Or(object.Message, object.Error), Next: object.Hint, Problems: object.Problems}
	}
	if len(body) > 0 && body[0] != '<' {
		return &Error{Message: strings.TrimSpace(string(body[:min(len(body), maxText)]))}
	}
	return &Error{}
}

func nextStep(resp *http.Response) string {
	switch resp.StatusCode {
	case http.StatusUnauthorized:
		return "give a token with --token-file or TOCSIN_TOKEN_FILE, or the user with --address=http://USER:PASSWORD@HOST:PORT"
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		if resp.Request != nil && strings.Contains(resp.Request.URL.Path, rootAdmin) && resp.Header.Get("Content-Type") != "application/json" {
			return "check that --address is a Tocsin node, with its route prefix if it has one"
		}
	case http.StatusTooManyRequests:
		return "try again later"
	case http.StatusServiceUnavailable:
		return "see what is missing with `tocsin status`, then try again"
	}
	return ""
}

// IsUnavailable reports whether the node responded with 503, as it does without a quorum.
func IsUnavailable(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Status == http.StatusServiceUnavailable
}
