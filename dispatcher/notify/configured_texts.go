package notify

import (
	"slices"
	"strings"

	"tocsin/dispatcher/notify/render"
)

// Text is a template in the configuration of an integration.
type Text struct {
	render.Text
	// Required is set for a destination or a key. If such a template fails, the intended recipient
	// gets nothing. If any other template fails, a simpler message is sent.
	Required bool
}

// TextsOf returns the templates in conf, which configures an integration of the named type. form is
// Options.Form.
func TextsOf(name string, conf any, form bool) (all []Text) {
	omittable := slices.Concat(optionalFields[name], priorityFields[name])
	for _, t := range render.TextsOf(name, conf, form) {
		field, _, _ := strings.Cut(t.Path, ".")
		isOptional := slices.Contains(omittable, field) || name == "incidentio" && field == "Metadata"
		isDestination := t.Destination || name == "opsgenie" && field == "Responders"
		all = append(all, Text{Text: t, Required: isDestination || !t.Replaceable && !isOptional})
	}
	return all
}
