package render

import (
	"encoding/xml"
	"errors"
	"fmt"
	"html"

	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/text/markup"
	"tocsin/dispatcher/text/sandbox"
)

// formService is the service name under which fitFunc finds the fields of a form.
const formService = "form"

// formField returns the field for a key of a form. A plain message replaces Twilio's two texts, and
// keeps all other values, such as the phone number.
func formField(key string) field {
	switch key {
	case "Body": // https://www.twilio.com/docs/api/errors/21617
		return field{Max: 1600, Count: markup.UTF16Units, List: true, Sparing: true}
	case "Twiml": // XML cannot be truncated; if Twilio rejects it, the plain message follows
		return field{Max: catalog.NoLimit, Count: markup.UTF16Units, Escape: func(text string) string {
			return `<Response><Say loop="3">` + html.EscapeString(Clean(text, maxShortLen)) + "</Say></Response>"
		}}
	default:
		return field(catalog.DestinationField())
	}
}

// Form is a webhook's payload whose values are sent as they are rendered, and not parsed as YAML.
type Form map[string]string

// NewForm returns the form for a configured payload, which must be a mapping of scalars.
func NewForm(payload any) Form {
	entries, _ := payload.(map[any]any)
	f := make(Form, len(entries))
	for k, v := range entries {
		key := fmt.Sprint(k)
		f[key] = FitTemplate(formService, key, sandbox.WrapAll(fmt.Sprint(v), templateUse))
	}
	return f
}

// render returns the rendered values. Alertmanager's notifier posts them as JSON, which package
// notify then converts.
func (f Form) render(render func(string) (string, error)) (_ Form, err error) {
	values := make(Form, len(f))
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
