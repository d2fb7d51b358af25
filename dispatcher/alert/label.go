package alert

import (
	"math"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/go-json-experiment/json/jsontext"
)

// Label is a name with its value: a label or an annotation. Two are equal (==) exactly if
// their names and values are. The zero Label is none, and its methods panic.
type Label struct {
	// text ends with the label as JSON, so a listing only copies it. Name and value are
	// read from that too, unless they need escapes or the name's length is not 1 to 255:
	//
	//	length of the name │ "name":"value"
	//	0 │ length │ name │ length │ value │ "name":"value"
	text string
}

// NewLabel makes a label.
func NewLabel(name, value string) Label { return makeLabel(name, value) }

func makeLabel[S string | []byte](name, value S) Label {
	var room [256]byte
	b := AppendJSON(append(room[:0], byte(len(name))), name)
	b = AppendJSON(append(b, ':'), value)
	escaped := len(b) > 1+len(name)+len(value)+len(`"":""`)
	if escaped || len(name) == 0 || len(name) > math.MaxUint8 {
		return Label{string(appendPacked([]byte{0}, name, value)) + string(b[1:])}
	}
	return Label{string(b)}
}

// Name returns the name.
func (l Label) Name() string {
	name, _ := l.pair()
	return name
}

// Value returns the value.
func (l Label) Value() string {
	_, value := l.pair()
	return value
}

// short reports whether the label has the first layout.
func (l Label) short() bool { return l.text[0] > 0 }

func (l Label) pair() (name, value string) {
	if n := int(l.text[0]); n > 0 {
		return l.text[2 : 2+n], l.text[2+n+len(`":"`) : len(l.text)-1]
	}
	name, value, _ = l.unpack()
	return name, value
}

func (l Label) json() string {
	if l.short() {
		return l.text[1:]
	}
	_, _, json := l.unpack()
	return json
}

func (l Label) unpack() (name, value, json string) {
	name, json = unpack(l.text[1:])
	value, json = unpack(json)
	return name, value, json
}

// mayBe is false for most names that are not the label's, at the cost of reading one byte.
func (l Label) mayBe(name string) bool { return int(l.text[0]) == len(name) || !l.short() }

func (l Label) is(name, value []byte) bool {
	n, v := l.pair()
	return v == string(value) && n == string(name)
}

// recent are the labels that were read last, so that alerts share the text of common ones.
// A label that loses its place only costs another copy. So nothing is counted or swept, and
// a label that a single alert has needs no entry in a table.
var recent [4096]struct {
	sync.Mutex
	label Label
}

// maxShared bounds a label in recent, in bytes.
const maxShared = 4 << 10

// sharedLabel is NewLabel for what is read from a request, a peer or a file.
func sharedLabel(name, value []byte) Label {
	place := &recent[(xxhash.Sum64(name)*31+xxhash.Sum64(value))%uint64(len(recent))]
	place.Lock()
	defer place.Unlock()
	if place.label.text != "" && place.label.is(name, value) {
		return place.label
	}
	l := makeLabel(name, value)
	if len(l.text) <= maxShared {
		place.label = l
	}
	return l
}

// AppendJSON appends s as a JSON string. Bytes that are not UTF-8 become U+FFFD.
func AppendJSON[S string | []byte](dst []byte, s S) []byte {
	if literal(s) == len(s) {
		return append(append(append(dst, '"'), s...), '"')
	}
	dst, _ = jsontext.AppendQuote(dst, s) // the error only says that there were such bytes
	return dst
}
