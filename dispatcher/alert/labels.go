package alert

import (
	"encoding/binary"
	"iter"
	"maps"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"
)

// Labels are an alert's labels: ascending by name, without repeats, immutable. Two are
// equal (==) exactly if their names and values are. The zero value has no labels.
// A name or a value keeps all labels in memory: clone one that outlives its alert.
type Labels struct {
	// text ends with the labels as JSON, so a listing copies them and a refresh compares them
	// in one piece. The head before that has an entry for each label. All numbers are varints.
	//
	//	size of the head │ count │ entry │ entry │ "job":"node","pod":"api-7d9"
	//
	// An entry has the sizes of the name and the value, which are read from the JSON. If
	// they need escapes there, or the name is empty, the entry has them itself:
	//
	//	size of the name │ size of the value
	//	0 │ size of their JSON │ size │ name │ size │ value
	text string
}

// punctuation is how many bytes JSON adds to a name and a value that need no escapes.
const punctuation = len(`"":"",`)

// NewLabels makes Labels of a map. It keeps empty values; an alert's labels
// should have none.
func NewLabels(m map[string]string) Labels {
	var b builder
	for _, name := range slices.Sorted(maps.Keys(m)) {
		b = appendLabel(b, name, m[name])
	}
	return b.labels()
}

// builder is Labels in the making. Its JSON has one byte more after the last label.
type builder struct {
	count         int
	entries, json []byte
}

// newBuilder is inlined, so the usual labels are built on the caller's stack.
func newBuilder() builder { return builder{0, make([]byte, 0, 64), make([]byte, 0, 512)} }

// appendLabel adds a label whose name comes after all that b has.
func appendLabel[S string | []byte](b builder, name, value S) builder {
	json := append(AppendJSON(append(AppendJSON(b.json, name), ':'), value), ',')
	if size := len(json) - len(b.json); len(name) == 0 || size != len(name)+len(value)+punctuation {
		return builder{b.count + 1, appendPacked(appendSizes(b.entries, 0, size), name, value), json}
	}
	return builder{b.count + 1, appendSizes(b.entries, len(name), len(value)), json}
}

func appendSizes(dst []byte, a, b int) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(a)), uint64(b))
}

func (b builder) labels() Labels {
	if b.count == 0 {
		return Labels{}
	}
	start := appendSizes(make([]byte, 0, 64), uvarintLen(uint64(b.count))+len(b.entries), b.count)
	// With a constant among them, the compiler joins the parts without copying each first.
	return Labels{string(append(start, b.entries...)) + string(b.json[:len(b.json)-2]) + `"`}
}

// cursor reads one label after the other.
type cursor struct {
	text string
	// left counts the labels that were not read. entry and json are where the next one is.
	left, entry, json int
}

func (ls Labels) cursor() cursor {
	size, head := uvarint(ls.text, 0)
	count, entry := uvarint(ls.text, head)
	return cursor{ls.text, count, entry, head + size}
}

// next panics if no label is left.
func (c *cursor) next() (name, value string) {
	n, at := uvarint(c.text, c.entry)
	v, at := uvarint(c.text, at)
	c.left--
	if n == 0 {
		name, at = unpack(c.text, at)
		value, c.entry = unpack(c.text, at)
		c.json += v
		return name, value
	}
	nameAt, valueAt := c.json+len(`"`), c.json+n+len(`"":"`)
	c.entry, c.json = at, c.json+n+v+punctuation
	return c.text[nameAt : nameAt+n], c.text[valueAt : valueAt+v]
}

// json is the JSON object without its braces.
func (ls Labels) json() string {
	size, head := uvarint(ls.text, 0)
	return ls.text[head+size:]
}

// Len counts the labels.
func (ls Labels) Len() int { return ls.cursor().left }

// Size is how many bytes of memory the labels take.
func (ls Labels) Size() int { return len(ls.text) }

// Get is the value of the label, or the empty string if there is none.
func (ls Labels) Get(name string) string {
	v, _ := ls.Lookup(name)
	return v
}

// Lookup is the value of the label, and whether there is one.
func (ls Labels) Lookup(name string) (string, bool) {
	for n, v := range ls.All() {
		if n == name {
			return v, true
		}
	}
	return "", false
}

// All goes through the labels in ascending order of their names.
func (ls Labels) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		c := ls.cursor()
		for c.left > 0 {
			if !yield(c.next()) {
				return
			}
		}
	}
}

// Map is a new map of the labels.
func (ls Labels) Map() map[string]string {
	m := make(map[string]string, ls.Len())
	for n, v := range ls.All() {
		m[n] = v
	}
	return m
}

// Equal reports whether both have the same labels.
func (ls Labels) Equal(o Labels) bool { return ls == o }

// Select returns the labels whose names keep accepts.
func (ls Labels) Select(keep func(name string) bool) Labels {
	b := newBuilder()
	for n, v := range ls.All() {
		if keep(n) {
			b = appendLabel(b, n, v)
		}
	}
	return b.labels()
}

// Fingerprint is the fingerprint that Alertmanager shows for these labels: the
// 64-bit FNV-1a of the names and values. Senders can make it collide, so it is for display only.
func (ls Labels) Fingerprint() uint64 { return fingerprint(ls) }

// String is Alertmanager's form: {a="x", b="y"}.
func (ls Labels) String() string {
	b := append(make([]byte, 0, 256), '{')
	for n, v := range ls.All() {
		if len(b) > 1 {
			b = append(b, ", "...)
		}
		b = strconv.AppendQuote(append(append(b, n...), '='), v)
	}
	return string(append(b, '}'))
}

// AppendJSON appends the labels as a JSON object.
func (ls Labels) AppendJSON(dst []byte) []byte {
	return append(append(append(dst, '{'), ls.json()...), '}')
}

// AppendJSON appends s as a JSON string. Bytes that are not UTF-8 become U+FFFD.
func AppendJSON[S string | []byte](dst []byte, s S) []byte {
	if literal(s) == len(s) {
		return append(append(append(dst, '"'), s...), '"')
	}
	dst, _ = jsontext.AppendQuote(dst, s) // the error only says that there were such bytes
	return dst
}

// Annotations are an alert's annotations: ascending by name, without repeats,
// immutable. The zero value has none.
type Annotations struct {
	// list has one name and value in each element. They are long, and many are the same for
	// all alerts of a rule, which then share them.
	list []Labels
}

// NewAnnotations makes Annotations of a map.
func NewAnnotations(m map[string]string) (as Annotations) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		as.list = append(as.list, appendLabel(newBuilder(), name, m[name]).labels())
	}
	return as
}

// first panics if there is no label.
func (ls Labels) first() (name, value string) {
	c := ls.cursor()
	return c.next()
}

// Get is the annotation's value, or the empty string if there is none.
func (as Annotations) Get(name string) string {
	for _, one := range slices.Backward(as.list) { // "summary" and PathAnnotation are asked for most
		if n, v := one.first(); n == name {
			return v
		} else if n < name {
			break
		}
	}
	return ""
}

// All goes through the annotations in ascending order of their names.
func (as Annotations) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, one := range as.list {
			if !yield(one.first()) {
				return
			}
		}
	}
}

// Len counts the annotations.
func (as Annotations) Len() int { return len(as.list) }

// Size is the bytes of all names and values.
func (as Annotations) Size() (n int) {
	for name, value := range as.All() {
		n += len(name) + len(value)
	}
	return n
}

// Map is a new map of the annotations.
func (as Annotations) Map() map[string]string { return maps.Collect(as.All()) }

// Equal reports whether both have the same annotations.
func (as Annotations) Equal(o Annotations) bool {
	a, b := as.list, o.list
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
}

// AppendJSON appends the annotations as a JSON object.
func (as Annotations) AppendJSON(dst []byte) []byte {
	dst = append(dst, '{')
	for i, one := range as.list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, one.json()...)
	}
	return append(dst, '}')
}

// appendPacked appends the name and the value, each behind its length as a varint.
func appendPacked[S string | []byte](b []byte, name, value S) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(name))), name...)
	return append(binary.AppendUvarint(b, uint64(len(value))), value...)
}

// unpack reads the string that is behind its length at s[at:]. Only this package makes packed
// strings, so a short one is a programming error and panics by its bounds.
func unpack(s string, at int) (text string, end int) {
	size, at := uvarint(s, at)
	return s[at : at+size], at + size
}

// uvarint reads the number at s[at:]. It is 0 at the end of s.
func uvarint(s string, at int) (n, end int) {
	for shift := 0; at < len(s); shift += 7 {
		b := s[at]
		if n, at = n|int(b&0x7f)<<(shift&63), at+1; b < 0x80 {
			break
		}
	}
	return n, at
}
