package alert

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"iter"
	"math"
	"slices"
	"strconv"
	"sync"

	"github.com/go-json-experiment/json/jsontext"

	"tocsin/fsm/model"
)

// Label is a name with its value: a label or an annotation. Two are equal (==) exactly if
// their names and values are. The zero Label is none, and its methods panic.
type Label struct {
	// text ends with the label as JSON, so a listing only copies it. Name and value are
	// read from that too, unless they need escapes or the name's length is not 1 to 255:
	//
	//	length of the name │ "name":"value"
	//	0 │ where the JSON starts (4) │ length │ name │ length │ value │ "name":"value"
	text string
}

// longHead is how many bytes the second layout has before the length of the name.
const longHead = 5

// NewLabel makes a label.
func NewLabel(name, value string) Label { return makeLabel(name, value) }

func makeLabel[S string | []byte](name, value S) Label {
	var room [256]byte
	b := AppendJSON(append(room[:0], byte(len(name))), name)
	b = AppendJSON(append(b, ':'), value)
	escaped := len(b) > 1+len(name)+len(value)+len(`"":""`)
	if escaped || len(name) == 0 || len(name) > math.MaxUint8 {
		head := appendPacked(make([]byte, longHead), name, value)
		binary.LittleEndian.PutUint32(head[1:], uint32(len(head)))
		return Label{string(head) + string(b[1:])}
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
	name, rest := unpack(l.text[longHead:])
	value, _ = unpack(rest)
	return name, value
}

// json is small enough to be inlined: refreshes and listings call it for every label.
func (l Label) json() string {
	t := l.text
	if l.short() {
		return t[1:]
	}
	return t[int(t[1])|int(t[2])<<8|int(t[3])<<16|int(t[4])<<24:]
}

// mayBe is false for most names that are not the label's, at the cost of reading one byte.
func (l Label) mayBe(name string) bool { return int(l.text[0]) == len(name) || !l.short() }

func (l Label) is(name, value []byte) bool {
	n, v := l.pair()
	return v == string(value) && n == string(name)
}

// recent are the labels that were read last, so that alerts share the text of common ones.
// A label that loses its place only costs another copy. So nothing is counted or swept.
// A label starts as new and becomes common when it comes again. So the many labels that a
// single alert has replace only each other.
var recent [2048]struct {
	sync.Mutex
	common, new recentLabel
}

type recentLabel struct {
	// hash is odd, or 0 for none. It saves reading the text of another label.
	hash uint64
	Label
}

// maxShared bounds a label in recent, in bytes.
const maxShared = 4 << 10

// sharedLabel is NewLabel for what is read from a request, a peer or a file.
func sharedLabel(name, value []byte) (l Label) {
	hash := maphash.Bytes(seed, name)*31 + maphash.Bytes(seed, value) | 1
	place := &recent[hash>>1%uint64(len(recent))]
	place.Lock()
	switch {
	case place.common.hash == hash && place.common.is(name, value):
		l = place.common.Label
	case place.new.hash == hash && place.new.is(name, value):
		l = place.new.Label
		place.common, place.new = place.new, place.common
	default:
		if l = makeLabel(name, value); len(l.text) <= maxShared {
			place.new = recentLabel{hash, l}
		}
	}
	place.Unlock()
	return l
}

// sharedURL shares the text of a generator URL in the same way. Package unique would make a POST
// wait for the garbage collector: 175 ms were seen on the way to a million alerts.
func sharedURL(url []byte) string { return sharedLabel([]byte("generatorURL"), url).Value() }

// AppendJSON appends s as a JSON string. Bytes that are not UTF-8 become U+FFFD.
func AppendJSON[S string | []byte](dst []byte, s S) []byte {
	if literal(s) == len(s) {
		return append(append(append(dst, '"'), s...), '"')
	}
	dst, _ = jsontext.AppendQuote(dst, s) // the error only says that there were such bytes
	return dst
}

// Labels are an alert's labels: ascending by name, without repeats, immutable.
// The nil slice has no labels.
type Labels []Label

// NewLabels makes Labels of a map. It keeps empty values; an alert's labels
// should have none.
func NewLabels(m map[string]string) Labels {
	if len(m) == 0 {
		return nil
	}
	ls := make(Labels, 0, len(m))
	for n, v := range m {
		ls = append(ls, NewLabel(n, v))
	}
	slices.SortFunc(ls, func(a, b Label) int { return cmp.Compare(a.Name(), b.Name()) })
	return ls
}

// Get is the value of the label, or the empty string if there is none.
func (ls Labels) Get(name string) string {
	v, _ := ls.Find(name)
	return v
}

// Find is the value of the label, and whether there is one.
func (ls Labels) Find(name string) (string, bool) {
	for _, l := range ls {
		if !l.mayBe(name) {
			continue
		}
		if n, v := l.pair(); n == name {
			return v, true
		}
	}
	return "", false
}

// All goes through the labels in ascending order of their names.
func (ls Labels) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, l := range ls {
			if !yield(l.pair()) {
				return
			}
		}
	}
}

// Map is a new map of the labels.
func (ls Labels) Map() map[string]string {
	m := make(map[string]string, len(ls))
	for n, v := range ls.All() {
		m[n] = v
	}
	return m
}

// Equal reports whether both have the same labels.
func (ls Labels) Equal(o Labels) bool {
	return len(ls) == len(o) && (len(ls) == 0 || &ls[0] == &o[0] || slices.Equal(ls, o))
}

// Fingerprint is the fingerprint that Alertmanager shows for these labels: the
// 64-bit FNV-1a of the names and values.
func (ls Labels) Fingerprint() uint64 { return fingerprint(ls) }

// Hash identifies these labels in the ledger, see model.AlertHash.
func (ls Labels) Hash() model.AlertHash { return hashOf(ls) }

// String is Alertmanager's form: {a="x", b="y"}.
func (ls Labels) String() string {
	b := append(make([]byte, 0, 256), '{')
	for i, l := range ls {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = append(b, l.Name()...)
		b = append(b, '=')
		b = strconv.AppendQuote(b, l.Value())
	}
	return string(append(b, '}'))
}

// AppendJSON appends the labels as a JSON object.
func (ls Labels) AppendJSON(dst []byte) []byte {
	dst = append(dst, '{')
	for i, l := range ls {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, l.json()...)
	}
	return append(dst, '}')
}

// validate finds the first name that is not allowed. Values were made valid UTF-8 when they
// were read.
func (ls Labels) validate(valid func(string) bool) error {
	for _, l := range ls {
		if !valid(l.Name()) {
			return fmt.Errorf("invalid name %q", l.Name())
		}
	}
	return nil
}

// Annotations are an alert's annotations: ascending by name, without repeats,
// immutable. The zero value has none.
type Annotations struct{ list Labels }

// NewAnnotations makes Annotations of a map.
func NewAnnotations(m map[string]string) Annotations { return Annotations{NewLabels(m)} }

// Get is the annotation's value, or the empty string if there is none.
func (as Annotations) Get(name string) string { return as.list.Get(name) }

// All goes through the annotations in ascending order of their names.
func (as Annotations) All() iter.Seq2[string, string] { return as.list.All() }

// Len counts the annotations.
func (as Annotations) Len() int { return len(as.list) }

// Map is a new map of the annotations.
func (as Annotations) Map() map[string]string { return as.list.Map() }

// Equal reports whether both have the same annotations.
func (as Annotations) Equal(o Annotations) bool { return as.list.Equal(o.list) }

// AppendJSON appends the annotations as a JSON object.
func (as Annotations) AppendJSON(dst []byte) []byte { return as.list.AppendJSON(dst) }

// appendPacked appends the name and the value, each behind its length as a varint.
func appendPacked[S string | []byte](b []byte, name, value S) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(name))), name...)
	return append(binary.AppendUvarint(b, uint64(len(value))), value...)
}

// unpack takes one string off the front of p. Only this package makes packed
// strings, so a short one is a programming error and panics by its bounds.
func unpack(p string) (s, rest string) {
	size, shift, i := 0, 0, 0
	for ; p[i] >= 0x80; i++ {
		size |= int(p[i]&0x7f) << shift
		shift += 7
	}
	size |= int(p[i]) << shift
	i++
	return p[i : i+size], p[i+size:]
}
