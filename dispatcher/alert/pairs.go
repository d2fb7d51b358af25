package alert

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-openapi/strfmt"

	"tocsin/fsm/model"
)

// pairs are names with their values as they are read from a body. Its memory is
// used again for the next alert.
type pairs struct {
	// text has the name, a separator, the value, a separator, of each pair.
	text  []byte
	spans []span
	// spare is room for normalize.
	spare []byte
	// source is the object that the scanner read the pairs from, after its opening brace. It is
	// nil if they came another way, or were changed since.
	source []byte
	// valid are names that validate has accepted, by their position.
	valid [32]string
}

// span is where a pair is in the text: its name begins at start, its value at
// middle, the next pair at end.
type span struct{ start, middle, end int }

// The ways to normalize: Alertmanager drops labels without a value and keeps
// annotations without one.
const (
	dropEmpty = true
	keepEmpty = false
)

func (p *pairs) reset() { p.text, p.spans, p.source = p.text[:0], p.spans[:0], nil }

func (p *pairs) len() int { return len(p.spans) }

// add notes the pair that ends where the text ends.
func (p *pairs) add(start, middle int) {
	p.spans = append(p.spans, span{start, middle, len(p.text)})
}

func (p *pairs) name(s span) []byte  { return p.text[s.start : s.middle-1] }
func (p *pairs) value(s span) []byte { return p.text[s.middle : s.end-1] }

// normalize brings the pairs in ascending order of their names, keeps the last
// of those with equal names, and drops empty values if it should. Afterwards
// text has the pairs in their order and nothing else.
func (p *pairs) normalize(drop bool) {
	if p.isNormal(drop) {
		return
	}
	slices.SortStableFunc(p.spans, func(a, b span) int { return bytes.Compare(p.name(a), p.name(b)) })
	out, kept := p.spare[:0], p.spans[:0]
	for i, s := range p.spans {
		if i+1 < len(p.spans) && bytes.Equal(p.name(s), p.name(p.spans[i+1])) {
			continue
		}
		if drop && len(p.value(s)) == 0 {
			continue
		}
		start := len(out)
		out = append(out, p.text[s.start:s.end]...)
		kept = append(kept, span{start, start + s.middle - s.start, len(out)})
	}
	p.text, p.spare, p.spans, p.source = out, p.text, kept, nil
}

// isNormal reports whether there is nothing to normalize. Prometheus sends
// labels in order, so this is the rule. After a null that took earlier pairs
// back the text still begins with the first span.
func (p *pairs) isNormal(drop bool) bool {
	for i, s := range p.spans {
		if drop && len(p.value(s)) == 0 {
			return false
		}
		if i > 0 && bytes.Compare(p.name(p.spans[i-1]), p.name(s)) >= 0 {
			return false
		}
	}
	return true
}

// hash is the hash of Labels with these pairs, which are normal.
func (p *pairs) hash() model.AlertHash { return hashText(p.text) }

// fingerprint is the fingerprint of Labels with these pairs, which are normal.
func (p *pairs) fingerprint() uint64 {
	sum := uint64(fnvOffset)
	for _, b := range p.text {
		sum = (sum ^ uint64(b)) * fnvPrime
	}
	return sum
}

// equal reports whether the parts together have exactly these pairs, which are normal.
func (p *pairs) equal(parts ...Labels) bool {
	rest := p.spans
	for _, ls := range parts {
		for n, v := range ls.All() {
			if len(rest) == 0 || n != string(p.name(rest[0])) || v != string(p.value(rest[0])) {
				return false
			}
			rest = rest[1:]
		}
	}
	return len(rest) == 0
}

// validate finds the first name that is not allowed. Values were made valid UTF-8 when they
// were read. Most alerts have the names of the one before, which need no second check.
func (p *pairs) validate(valid func(string) bool) error {
	for i, s := range p.spans {
		name, last := p.name(s), &p.valid[i%len(p.valid)]
		if len(name) > 0 && string(name) == *last {
			continue
		}
		text := string(name)
		if !valid(text) {
			return fmt.Errorf("invalid name %.200q", text)
		}
		*last = text
	}
	return nil
}

// labels makes Labels of the pairs, which are normal.
func (p *pairs) labels() Labels {
	b := newBuilder()
	if !p.verbatim() {
		for _, s := range p.spans {
			b = appendLabel(b, p.name(s), p.value(s))
		}
		return b.labels()
	}
	for _, s := range p.spans {
		b.entries = appendSizes(b.entries, len(p.name(s)), len(p.value(s)))
	}
	return builder{p.len(), b.entries, p.source}.labels()
}

// verbatim reports whether Labels can take the source as their JSON and read all pairs from it.
// Every space or escape would have made it longer. Only the first name can be empty.
func (p *pairs) verbatim() bool {
	const separators = 2
	return p.len() > 0 && len(p.name(p.spans[0])) > 0 && len(p.source) == len(p.text)+p.len()*(punctuation-separators)
}

// annotations makes Annotations of the pairs, which are normal.
func (p *pairs) annotations() Annotations {
	list := slices.Grow([]Labels(nil), p.len())
	for _, s := range p.spans {
		list = append(list, shared(p.name(s), p.value(s)))
	}
	return Annotations{list}
}

// recent are the annotations that were read last, so that alerts share the text of common ones.
// One that loses its place only costs another copy. So nothing is counted or swept.
// An annotation starts as new and becomes common when it comes again. So the many that a
// single alert has replace only each other.
var recent [2048]struct {
	sync.Mutex
	common, new recentPair
}

type recentPair struct {
	// hash is odd, or 0 for none. It saves reading the text of another pair.
	hash uint64
	one  Labels
}

func (r *recentPair) is(hash uint64, name, value []byte) bool {
	if r.hash != hash {
		return false
	}
	n, v := r.one.first()
	return v == string(value) && n == string(name)
}

// maxShared bounds a pair in recent, in bytes.
const maxShared = 4 << 10

// shared returns an annotation that was read from a request, a peer or a file.
func shared(name, value []byte) (one Labels) {
	hash := maphash.Bytes(seed, name)*31 + maphash.Bytes(seed, value) | 1
	place := &recent[hash>>1%uint64(len(recent))]
	place.Lock()
	switch {
	case place.common.is(hash, name, value):
		one = place.common.one
	case place.new.is(hash, name, value):
		one = place.new.one
		place.common, place.new = place.new, place.common
	default:
		if one = appendLabel(newBuilder(), name, value).labels(); one.Size() <= maxShared {
			place.new = recentPair{hash, one}
		}
	}
	place.Unlock()
	return one
}

// sharedURL shares the text of a generator URL in the same way. Package unique would make a POST
// wait for the garbage collector: 175 ms were seen on the way to a million alerts.
func sharedURL(url []byte) string {
	_, text := shared([]byte("generatorURL"), url).first()
	return text
}

// field is a field of an alert in the API.
type field uint8

const (
	fieldUnknown field = iota
	fieldLabels
	fieldAnnotations
	fieldStartsAt
	fieldEndsAt
	fieldGenerator
)

// fieldOf finds the field by its name, in any case.
func fieldOf(name []byte) field {
	if f := exactField(name); f != fieldUnknown {
		return f
	}
	for _, n := range [...]string{"labels", "annotations", "startsAt", "endsAt", "generatorURL"} {
		if strings.EqualFold(string(name), n) {
			return exactField([]byte(n))
		}
	}
	return fieldUnknown
}

func exactField(name []byte) field {
	switch string(name) {
	case "labels":
		return fieldLabels
	case "annotations":
		return fieldAnnotations
	case "startsAt":
		return fieldStartsAt
	case "endsAt":
		return fieldEndsAt
	case "generatorURL":
		return fieldGenerator
	default:
		return fieldUnknown
	}
}

// parseTime reads a time as the API's format "date-time" allows it: RFC 3339
// first, then some shorter forms of ISO 8601. The Unix epoch, and the empty text
// that the format takes for it, are no time: 0 is "not set" here.
func parseTime(text []byte) (int64, error) {
	var t time.Time
	if err := t.UnmarshalText(text); err == nil {
		return Nanos(t), nil
	}
	lenient, err := strfmt.ParseDateTime(string(text))
	if err != nil {
		return 0, err
	}
	return Nanos(time.Time(lenient)), nil
}
