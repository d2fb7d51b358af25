package respond

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
)

// ContentType is the media type of JSON responses. As in Alertmanager, it has no charset.
const ContentType = "application/json"

// JSON writes v as JSON, followed by a newline. HTML characters are not escaped, so the placeholder
// <secret> stays readable. If v cannot be encoded, JSON responds with 500.
func JSON(w http.ResponseWriter, status int, v any) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		http.Error(w, "failed to encode the response", http.StatusInternalServerError)
		return
	}
	Bytes(w, status, b.Bytes())
}

// Bytes writes a response that is already encoded as JSON.
func Bytes(w http.ResponseWriter, status int, body []byte) {
	h := w.Header()
	h.Set("Content-Type", ContentType)
	h.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // an error means that the client is gone
}

// ErrBusy is returned by a request body if too many bytes of other bodies are in memory.
var ErrBusy = errors.New("too many large requests are being read at once; try again in a second")

// BodyError returns the status and message for an error from reading a request body. ok is false
// for any other error, such as a syntax error, which each API reports in its own way.
func BodyError(err error) (status int, message string, ok bool) {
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
