package alert

import (
	"math/bits"

	"github.com/go-json-experiment/json/jsontext"
)

// scanner reads the part of JSON that senders use: an array of objects with the five known
// fields, whose values are strings or objects of strings. It is several times faster than
// the general decoder. It judges nothing: at anything else, valid or not, it gives up, and the
// general decoder reads the body from its start.
type scanner struct {
	body   []byte
	at     int
	gaveUp bool
}

// skip takes white space, and then c if that is next.
func (s *scanner) skip(c byte) bool {
	for ; s.at < len(s.body); s.at++ {
		switch s.body[s.at] {
		case c:
			s.at++
			return true
		case ' ', '\n', '\t', '\r':
		default:
			return false
		}
	}
	return false
}

func (s *scanner) need(c byte) {
	if !s.skip(c) {
		s.giveUp()
	}
}

// giveUp goes to the end of the body, so that every loop ends.
func (s *scanner) giveUp() { s.gaveUp, s.at = true, len(s.body) }

// first enters an array or an object, and reports whether it has an element.
func (s *scanner) first(begin, end byte) bool {
	s.need(begin)
	return !s.gaveUp && !s.skip(end)
}

// next reports whether another element follows, and takes the end if none does.
func (s *scanner) next(end byte) bool {
	if s.skip(',') {
		return true
	}
	s.need(end)
	return false
}

// text appends the next string to dst.
func (s *scanner) text(dst []byte) []byte {
	s.need('"')
	rest := s.body[s.at:]
	n := literal(rest)
	dst = append(dst, rest[:n]...)
	s.at += n
	if n < len(rest) && rest[n] == '"' {
		s.at++
		return dst
	}
	return s.escaped(dst)
}

// escaped appends the rest of a string, which the JSON library checks and unquotes.
func (s *scanner) escaped(dst []byte) []byte {
	for i := s.at; i < len(s.body); i++ {
		switch s.body[i] {
		case '\\':
			i++
		case '"':
			var room [512]byte
			out, err := jsontext.AppendUnquote(dst, append(append(room[:0], '"'), s.body[s.at:i+1]...))
			if s.at = i + 1; err != nil {
				s.giveUp()
			}
			return out
		}
	}
	s.giveUp()
	return dst
}

// alert is reader.readAlert.
func (s *scanner) alert(r *reader) {
	r.reset()
	for more := s.first('{', '}'); more; more = s.next('}') {
		r.text = s.text(r.text[:0])
		s.need(':')
		switch exactField(string(r.text)) {
		case fieldLabels:
			r.hasLabels = true
			s.pairs(&r.labels)
		case fieldAnnotations:
			s.pairs(&r.notes)
		case fieldStartsAt:
			r.startsAt = s.time(r)
		case fieldEndsAt:
			r.endsAt = s.time(r)
		case fieldGenerator:
			r.generator = s.text(r.generator[:0])
		default:
			s.giveUp()
		}
	}
}

func (s *scanner) pairs(p *pairs) {
	for more := s.first('{', '}'); more; more = s.next('}') {
		start := len(p.text)
		name := append(s.text(p.text), separator)
		s.need(':')
		p.text = append(s.text(name), separator)
		p.add(start, len(name))
	}
}

func (s *scanner) time(r *reader) int64 {
	r.text = s.text(r.text[:0])
	ns, err := parseTime(r.text)
	if err != nil {
		s.giveUp()
	}
	return ns
}

// literal counts the bytes at the start of s that are ASCII and stand for themselves in a JSON
// string. It looks at eight at a time.
func literal[S string | []byte](s S) int {
	const each = 0x0101010101010101
	i := 0
	for ; i+8 <= len(s); i += 8 {
		b := s[i : i+8]
		w := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
			uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
		// A subtraction sets the top bit of a byte that is too small. Its borrow can only
		// mark later bytes.
		marks := w | (w - ' '*each) | ((w ^ '"'*each) - each) | ((w ^ '\\'*each) - each)
		if marks &= 0x80 * each; marks != 0 {
			return i + bits.TrailingZeros64(marks)/8
		}
	}
	for i < len(s) && s[i] >= ' ' && s[i] < 0x80 && s[i] != '"' && s[i] != '\\' {
		i++
	}
	return i
}
