package notify

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// jsonToForm returns a copy of req with a form in place of its JSON object. It closes req's body.
func jsonToForm(req *http.Request) (*http.Request, error) {
	defer req.Body.Close()
	var f map[string]string
	if err := json.NewDecoder(req.Body).Decode(&f); err != nil {
		return nil, fmt.Errorf("encode form: %w", err)
	}
	values := make(url.Values, len(f))
	for key, value := range f {
		values.Set(key, value)
	}
	return withForm(req, values), nil
}

// withForm returns a copy of req whose body is a form.
func withForm(req *http.Request, values url.Values) *http.Request {
	req, body := req.Clone(req.Context()), values.Encode()
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.ContentLength = int64(len(body))
	req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(body)), nil }
	req.Body = io.NopCloser(strings.NewReader(body))
	return req
}
