package respond

import (
	"bytes"
	"encoding/json"
	"net/http"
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
