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
	"net/http"
	"os"
	"strconv"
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
