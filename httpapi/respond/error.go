package respond

import (
	"cmp"
	"math"
	"net/http"
	"strconv"
	"time"

	"tocsin/fsm/model"
)

// defaultRetryDelay is roughly the duration of a leader election.
const defaultRetryDelay = 2 * time.Second

// Status returns the HTTP status for an error of the given kind.
func Status(kind model.ErrorKind) int {
	switch kind {
	case model.ErrInvalid, model.ErrLimit:
		return http.StatusUnprocessableEntity
	case model.ErrNotFound:
		return http.StatusNotFound
	case model.ErrConflict:
		return http.StatusConflict
	case model.ErrUnavailable, model.ErrUnknownOutcome:
		return http.StatusServiceUnavailable
	case model.ErrUnauthenticated:
		return http.StatusUnauthorized
	case model.ErrPermissionDenied:
		return http.StatusForbidden
	case model.ErrThrottled:
		return http.StatusTooManyRequests
	default:
		return http.StatusInternalServerError
	}
}

// SetRetryAfter sets the Retry-After header, in whole seconds, if retrying after e may succeed.
func SetRetryAfter(w http.ResponseWriter, e *model.Error) {
	if e.Temporary() || e.RetryAfter > 0 {
		delay := cmp.Or(max(e.RetryAfter, 0), defaultRetryDelay)
		w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(delay.Seconds()))))
	}
}

// WithHint returns the message of e followed by its hint, for response formats that have no
// separate field for a hint.
func WithHint(e *model.Error) string {
	if e.Hint == "" {
		return e.Error()
	}
	return e.Error() + ": " + e.Hint
}
