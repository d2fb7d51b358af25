package catalog

import (
	"math"
	"strings"

	"tocsin/dispatcher/text/markup"
)

// Field describes one text of a message, such as its title, and the service's length limit for it.
type Field struct {
	Max   int
	Count func(string) int // measures the length that Max limits
	// Overflow, if set, is the length up to which a list is sent although it exceeds Max. It is for a
	// service that hides the rest without an error, while others with the same API show it.
	Overflow int
	// A Sparing field leaves the room unused that truncating long values has freed, because its length
	// costs money or counts toward a total for several fields.
	Sparing bool
	// KeepsStart keeps what a failing template has rendered so far, which may mention somebody. It is for a
	// service that accepts incomplete markup.
	KeepsStart bool

	List        bool                // the text describes alerts one by one, so it is cut at the end of a line
	Value       bool                // the text is short and not prose, such as a tag or a URL
	Destination bool                // the text is never shortened, not even in a short message
	Structured  bool                // even a short and plain message uses the template
	Optional    bool                // the text is left empty where a plain message does not use the template
	Substitute  string              // what an optional field has instead of being left empty
	Sanitize    func(string) string // if set, converts any text to one that the service accepts
	Escape      func(string) string // if set, escapes plain text for the service's markup
	CloseMarkup func(string) string // if set, repairs the markup that a cut left open
}

// NoLimit is the limit of a text that only a short message cuts.
const NoLimit = math.MaxInt

// bodyField returns the field for the main text of a message.
func bodyField(limit int, count func(string) int) Field {
	return Field{Max: limit, Count: count, List: true}
}

// titleField returns the field for a one-line summary.
func titleField(limit int, count func(string) int) Field { return Field{Max: limit, Count: count} }

// optionalListField returns the field for a secondary text that may list alerts.
func optionalListField(limit int, count func(string) int) Field {
	return Field{Max: limit, Count: count, List: true, Optional: true}
}

// optionalField returns the field for an optional value.
func optionalField(limit int, count func(string) int) Field {
	return Field{Max: limit, Count: count, Optional: true, Value: true}
}

// requiredField returns the field for a value that must not be empty. Its replacement is the title.
func requiredField(limit int, count func(string) int) Field {
	return Field{Max: limit, Count: count, Value: true}
}

// structuredField returns the field for machine-readable data. Its format is defined by the
// configured template, so Tocsin has no replacement for it.
func structuredField(limit int, count func(string) int) Field {
	return Field{Max: limit, Count: count, List: true, Structured: true, Sparing: true}
}

// routingField returns the field for a value by which a service may choose a recipient, such as a tag.
// A short message keeps it.
func routingField(limit int, count func(string) int) Field {
	return Field{Max: limit, Count: count, Optional: true, Structured: true, Value: true}
}

// priorityField returns the field for a message's urgency, which a simpler message keeps.
func priorityField(limit int) Field { return routingField(limit, markup.Runes) }

// DestinationField returns the field for a destination that a message can do without, because the
// service has a default or the message has other recipients. A plain message leaves it empty only if
// its template fails.
func DestinationField() Field {
	return Field{Max: NoLimit, Count: markup.ByteLen, Structured: true, Destination: true, Sanitize: strings.TrimSpace}
}

func (f Field) keepingStart() Field {
	f.KeepsStart = true
	return f
}

func (f Field) withOverflow(overflow int) Field {
	f.Overflow = overflow
	return f
}

func (f Field) sparingly() Field {
	f.Sparing = true
	return f
}

func (f Field) withSubstitute(substitute string) Field {
	f.Substitute = substitute
	return f
}

func (f Field) withSanitizer(sanitize func(string) string) Field {
	f.Sanitize = sanitize
	return f
}

func (f Field) withEscaper(escape func(string) string) Field {
	f.Escape = escape
	return f
}

func (f Field) withCloser(closeMarkup func(string) string) Field {
	f.CloseMarkup = closeMarkup
	return f
}
