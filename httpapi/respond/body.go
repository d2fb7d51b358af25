package respond

import (
	"errors"
	"fmt"
	"net/http"
	"os"
)

// ErrBusy is returned when reading a request body if the bodies of all requests together use too
// much memory.
var ErrBusy = errors.New("too many large requests are being read at once; try again in a second")

// TooManyError is returned when reading a request body that has more than Limit of What.
type TooManyError struct {
	Limit int
	What  string
}

func (e *TooManyError) Error() string {
	return fmt.Sprintf("the request's body has more than %d %s; split it into several requests", e.Limit, e.What)
}

// BodyError returns the status and message for an error from reading a request body. ok is false
// for any other error, such as a syntax error, which each API reports in its own way.
func BodyError(err error) (status int, message string, ok bool) {
	var tooLarge *http.MaxBytesError
	var tooMany *TooManyError
	switch {
	case errors.As(err, &tooMany):
		return http.StatusRequestEntityTooLarge, tooMany.Error(), true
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
