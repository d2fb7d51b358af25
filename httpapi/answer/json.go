// Package answer writes JSON answers, and turns what can go wrong with any
// request's body into a status and a sentence, for all APIs of package httpapi.
//
// It knows no endpoint and no error shape of its own: each API puts the
// sentence into the shape that its clients expect.
package answer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"strconv"
	"time"
)

// ContentType is that of all JSON answers; as Alertmanager's, without charset.
const ContentType = "application/json"

// JSON answers v with a newline behind it. Text is not escaped for HTML: the
// placeholder <secret> stays readable. v must be encodable; if it is not, that
// is a defect of the caller and answered with 500.
func JSON(w http.ResponseWriter, status int, v any) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		http.Error(w, "the answer could not be encoded", http.StatusInternalServerError)
		return
	}
	Bytes(w, status, b.Bytes())
}

// Bytes answers JSON that is encoded already.
func Bytes(w http.ResponseWriter, status int, body []byte) {
	h := w.Header()
	h.Set("Content-Type", ContentType)
	h.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // the client is gone
}

// ErrBusy says that the bodies being worked on are together too large.
var ErrBusy = errors.New("too many large requests are being read at once; try again in a second")

// BodyFault says what status and sentence answer err, an error of reading a
// request's body. ok is false if err is none of reading: then the body itself
// is bad, and the API says how.
func BodyFault(err error) (status int, sentence string, ok bool) {
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return http.StatusRequestEntityTooLarge,
			fmt.Sprintf("The request's body is larger than the limit of %d bytes.", tooLarge.Limit), true
	case errors.Is(err, ErrBusy):
		return http.StatusServiceUnavailable, ErrBusy.Error(), true
	case errors.Is(err, os.ErrDeadlineExceeded):
		return http.StatusRequestTimeout, "The request's body did not arrive in time.", true
	default:
		return 0, "", false
	}
}

// Refusal is the error of a write that the cluster did not take. It is a value
// to be made once and never changed.
type Refusal struct {
	// Leader is the name or address of the node that leads, as far as this
	// node knows; empty if it knows of none.
	Leader string
	// RetryAfter is when a repetition may succeed; 0 means DefaultRetryAfter.
	RetryAfter time.Duration
	// Why replaces the sentence about the quorum where something else is the
	// reason, such as this node's disk. It is shown to clients.
	Why string
	// Unknown: the write may or may not take effect later. Otherwise it is
	// certain that it did not.
	Unknown bool
	// Cause is for the log; may be nil. It is not shown to clients.
	Cause error
}

// DefaultRetryAfter is about the time of an election.
const DefaultRetryAfter = 2 * time.Second

// RefusalOf finds the Refusal in err's chain.
func RefusalOf(err error) (*Refusal, bool) {
	var r *Refusal
	ok := errors.As(err, &r)
	return r, ok
}

// Error is the sentence for clients. It holds no secrets and no cause.
func (r *Refusal) Error() string {
	if r.Unknown {
		return "the outcome is unknown: the cluster did not confirm the write in time, and it may still take effect; look before you repeat it"
	}
	if r.Why != "" {
		return r.Why
	}
	if r.Leader == "" {
		return "no quorum: nobody leads the cluster, so nothing can be written; alerts are still taken and notified"
	}
	return fmt.Sprintf("no quorum: %s leads as far as this node knows, but it did not confirm the write, so nothing was written; alerts are still taken and notified", r.Leader)
}

// Unwrap gives the cause.
func (r *Refusal) Unwrap() error { return r.Cause }

// Header is the value of Retry-After: whole seconds, at least 1.
func (r *Refusal) Header() string {
	wait := r.RetryAfter
	if wait <= 0 {
		wait = DefaultRetryAfter
	}
	return strconv.Itoa(max(1, int(math.Ceil(wait.Seconds()))))
}

// What the cluster says to a write that it understood and would not apply. The
// texts are for people; Denied gives a better one.
var (
	// ErrConflict says that the thing changed since it was read.
	ErrConflict = errors.New("it was changed by somebody else meanwhile")
	// ErrNotFound says that there is no such thing.
	ErrNotFound = errors.New("there is no such thing")
	// ErrLimit says that there are as many as may be.
	ErrLimit = errors.New("the limit is reached")
	// ErrInvalid says that the state machine would not have it.
	ErrInvalid = errors.New("it was refused as invalid")
)

// Denied is one of the sentinels with a text for clients.
type Denied struct {
	Reason error
	Text   string
}

// Error is the text, or the reason's if there is none.
func (d *Denied) Error() string {
	if d.Text == "" {
		return d.Reason.Error()
	}
	return d.Text
}

// Unwrap is the reason.
func (d *Denied) Unwrap() error { return d.Reason }
