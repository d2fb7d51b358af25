package render

import (
	"html"
	"math"
	"strings"
)

// field describes one text of a message, such as its title, and the service's length limit for it.
type field struct {
	// max is the maximum length, and the count function measures a text's length.
	max   int
	count func(string) int
	// overflow, if set, is the length up to which a list is sent although it exceeds max. It is for a
	// service that hides the rest without an error, while others with the same API show it.
	overflow int
	// A sparing field leaves the room unused that truncating long values has freed, because its length
	// costs money or counts toward a total for several fields.
	sparing bool
	// list is set if the text describes alerts one by one. An overlong list is cut at the end
	// of a line; any other text is truncated.
	list bool
	// An optional field is left empty where a plain message does not use its template. A structured
	// field always uses its template. See fit.
	optional, structured bool
	// substitute is what an optional field has instead of being left empty.
	substitute string
	// A value is a short text that is not prose, such as a tag or a URL.
	value bool
	// A destination is never shortened, not even in a short message.
	destination bool
	// keepsStart keeps what a failing template has rendered so far, which may mention somebody. It is for a
	// service that accepts incomplete markup.
	keepsStart bool
	// sanitize, if set, converts any text to one that the service accepts.
	sanitize func(string) string
	// escape, if set, escapes plain text for the service's markup.
	escape func(string) string
	// closeMarkup, if set, repairs the markup that a cut left open.
	closeMarkup func(string) string
}

// noLimit is the limit of a text that only a short message cuts.
const noLimit = math.MaxInt

// bodyField returns the field for the main text of a message.
func bodyField(limit int, count func(string) int) field {
	return field{max: limit, count: count, list: true}
}

// titleField returns the field for a one-line summary.
func titleField(limit int, count func(string) int) field { return field{max: limit, count: count} }

// optionalListField returns the field for a secondary text that may list alerts.
func optionalListField(limit int, count func(string) int) field {
	return field{max: limit, count: count, list: true, optional: true}
}

// optionalField returns the field for an optional value.
func optionalField(limit int, count func(string) int) field {
	return field{max: limit, count: count, optional: true, value: true}
}

// requiredField returns the field for a value that must not be empty. Its replacement is the title.
func requiredField(limit int, count func(string) int) field {
	return field{max: limit, count: count, value: true}
}

// structuredField returns the field for machine-readable data. Its format is defined by the
// configured template, so Tocsin has no replacement for it.
func structuredField(limit int, count func(string) int) field {
	return field{max: limit, count: count, list: true, structured: true, sparing: true}
}

// routingField returns the field for a value by which a service may choose a recipient, such as a tag.
// A short message keeps it.
func routingField(limit int, count func(string) int) field {
	return field{max: limit, count: count, optional: true, structured: true, value: true}
}

// priorityField returns the field for a message's urgency, which a simpler message keeps.
func priorityField(limit int) field { return routingField(limit, runes) }

// destinationField returns the field for a destination that a message can do without, because the
// service has a default or the message has other recipients. A plain message leaves it empty only if
// its template fails.
func destinationField() field {
	return field{max: noLimit, count: byteLen, structured: true, destination: true, sanitize: strings.TrimSpace}
}

// extraField returns the field for a value without a limit that a message can do without, such as a footer.
// A plain message leaves it empty if its template fails. Like a destination, it is never cut: it may be a URL.
func extraField() field {
	return field{max: noLimit, count: byteLen, structured: true, destination: true}
}

func (f field) keepingStart() field {
	f.keepsStart = true
	return f
}

func (f field) withOverflow(overflow int) field {
	f.overflow = overflow
	return f
}

func (f field) sparingly() field {
	f.sparing = true
	return f
}

func (f field) withSubstitute(substitute string) field {
	f.substitute = substitute
	return f
}

func (f field) withSanitizer(sanitize func(string) string) field {
	f.sanitize = sanitize
	return f
}

func (f field) withEscaper(escape func(string) string) field {
	f.escape = escape
	return f
}

func (f field) withCloser(closeMarkup func(string) string) field {
	f.closeMarkup = closeMarkup
	return f
}

// asHTML returns the field for use in an HTML template.
func (f field) asHTML() field {
	if f.escape == nil {
		f.escape = html.EscapeString
	}
	return f
}
