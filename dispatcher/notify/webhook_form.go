package notify

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"strings"

	"tocsin/dispatcher/sandbox"
)

// formService is the service name under which fitFunc finds the fields of a form.
const formService = "form"

// formField returns the field for a key of a form. A plain message replaces Twilio's two texts, and
// keeps all other values, such as the phone number.
func formField(key string) field {
	switch key {
	case "Body": // https://www.twilio.com/docs/api/errors/21617
		return bodyField(1600, utf16Units)
	case "Twiml": // XML cannot be truncated; if Twilio rejects it, the plain message follows
		return titleField(noLimit, utf16Units).withEscaper(func(text string) string {
			return `<Response><Say loop="3">` + html.EscapeString(clean(text, maxShortLen)) + "</Say></Response>"
		})
	default:
		return destinationField()
	}
}

// form is a webhook's payload whose values are sent as they are rendered, and not parsed as YAML.
type form map[string]string

// newForm returns the form for a configured payload, which must be a mapping of scalars.
func newForm(payload any) form {
	entries, _ := payload.(map[any]any)
	f := make(form, len(entries))
	for k, v := range entries {
		key := fmt.Sprint(k)
		f[key] = fitTemplate(formService, key, sandbox.WrapAll(fmt.Sprint(v), templateUse))
	}
	return f
}

// render returns the rendered values. Alertmanager's notifier posts them as JSON, which jsonToForm
// then converts.
func (f form) render(render func(string) (string, error)) (_ form, err error) {
	values := make(form, len(f))
	for key, text := range f {
		if values[key], err = render(text); err != nil {
			return nil, err
		}
	}
	// Twilio may accept invalid XML, and then tell the person who answers only that an error occurred.
	if twiml, ok := values["Twiml"]; ok && xml.Unmarshal([]byte(twiml), new(struct{})) != nil {
		return nil, errors.New("the Twiml is not valid XML; escape text from alerts with | html")
	}
	return values, nil
}

// jsonToForm returns a copy of req with a form in place of its JSON object. It closes req's body.
func jsonToForm(req *http.Request) (*http.Request, error) {
	defer req.Body.Close()
	var f form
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
