package alert

import (
	"bytes"
	"math/bits"
	"time"

	"github.com/go-json-experiment/json/jsontext"
)

// scanner is a fast parser for the subset of JSON that senders use: an array of objects with the
// five known fields, whose values are strings or objects of strings. It reports no errors. On any
// other input, valid or not, it gives up, and the reader parses the body from the start.
type scanner struct {
	body   []byte
	pos    int
	gaveUp bool
	// startDate and endDate cache the dates of the previous alert.
	startDate, endDate cachedDate
}

// cachedDate is a date that parseTime has validated. Another time on the same date is computed by
// adding its time of day to midnight, without calendar arithmetic.
type cachedDate struct {
	json     [len(`"2006-01-02T`)]byte
	midnight int64 // nanoseconds since the Unix epoch, or 0 if unset
}

// skip consumes white space. If the next byte is c, it consumes that too and returns true.
func (s *scanner) skip(c byte) bool {
	for ; s.pos < len(s.body); s.pos++ {
		switch s.body[s.pos] {
		case c:
			s.pos++
			return true
		case ' ', '\n', '\t', '\r':
		default:
			return false
		}
	}
	return false
}

func (s *scanner) expect(c byte) {
	if !s.skip(c) {
		s.giveUp()
	}
}

// giveUp moves to the end of the body, so that all loops terminate.
func (s *scanner) giveUp() { s.gaveUp, s.pos = true, len(s.body) }

// enter consumes the opening delimiter of an array or object, and reports whether it has any
// elements.
func (s *scanner) enter(begin, end byte) bool {
	s.expect(begin)
	return !s.gaveUp && !s.skip(end)
}

// next reports whether another element follows. If not, it consumes the closing delimiter.
func (s *scanner) next(end byte) bool {
	if s.skip(',') {
		return true
	}
	s.expect(end)
	return false
}

// rawString consumes a string up to the first quote, without handling escapes. The result is only
// suitable as a key for looking up known strings.
func (s *scanner) rawString() []byte {
	s.expect('"')
	rest := s.body[s.pos:]
	n := bytes.IndexByte(rest, '"')
	if n < 0 {
		s.giveUp()
		return nil
	}
	s.pos += n + 1
	return rest[:n]
}

// appendString appends the contents of the next string to dst.
func (s *scanner) appendString(dst []byte) []byte {
	s.expect('"')
	rest := s.body[s.pos:]
	n := literalPrefixLen(rest)
	dst = append(dst, rest[:n]...)
	s.pos += n
	if n < len(rest) && rest[n] == '"' {
		s.pos++
		return dst
	}
	return s.appendEscaped(dst)
}

// appendEscaped appends the rest of a string, using the JSON library to validate and unquote it.
func (s *scanner) appendEscaped(dst []byte) []byte {
	for i := s.pos; i < len(s.body); i++ {
		switch s.body[i] {
		case '\\':
			i++
		case '"':
			var buf [512]byte
			out, err := jsontext.AppendUnquote(dst, append(append(buf[:0], '"'), s.body[s.pos:i+1]...))
			s.pos = i + 1
			if err != nil {
				s.giveUp()
			}
			return out
		}
	}
	s.giveUp()
	return dst
}

// scanAlert is the fast version of reader.readAlert. guess is the stored alert that probably
// matches, or nil. Labels and annotations that equal the guessed alert's are not parsed.
func (s *scanner) scanAlert(r *reader, guess *Alert) {
	r.reset()
	var seen [fieldGenerator + 1]bool
	for more := s.enter('{', '}'); more; more = s.next('}') {
		f := exactField(s.rawString())
		s.expect(':')
		switch {
		case f == fieldUnknown || seen[f]:
			s.giveUp()
		case f == fieldLabels && guess != nil && s.skipIfEqual(guess.Labels):
			r.labelsFrom = guess
		case f == fieldLabels:
			s.scanPairs(&r.labels)
		case f == fieldAnnotations && guess != nil && s.skipIfEqual(guess.Annotations.list...):
			r.annotationsFrom = guess
		case f == fieldAnnotations:
			s.scanPairs(&r.annotations)
		case f == fieldStartsAt:
			r.startsAt = s.scanTime(r, &s.startDate)
		case f == fieldEndsAt:
			r.endsAt = s.scanTime(r, &s.endDate)
		default:
			s.scanURL(r, guess)
		}
		seen[f] = true
	}
	r.hasLabels = seen[fieldLabels]
}

// skipIfEqual consumes the next object if it is byte for byte the JSON of the given labels, and
// reports whether it did. An empty object never matches.
func (s *scanner) skipIfEqual(parts ...Labels) bool {
	rest, before := s.body[s.pos:], byte('{')
	for _, ls := range parts {
		json := ls.json()
		if json == "" || len(rest) < len(json)+2 {
			return false
		}
		if rest[0] != before || string(rest[1:1+len(json)]) != json {
			return false
		}
		rest, before = rest[1+len(json):], ','
	}
	if len(parts) == 0 || rest[0] != '}' {
		return false
	}
	s.pos = len(s.body) - len(rest) + 1
	return true
}

func (s *scanner) scanPairs(p *pairs) {
	more := s.enter('{', '}')
	from := s.pos
	for ; more; more = s.next('}') {
		start := len(p.text)
		name := append(s.appendString(p.text), separator)
		s.expect(':')
		p.text = append(s.appendString(name), separator)
		p.add(start, len(name))
	}
	p.source = s.body[from:s.pos]
}

// scanURL reads the generator URL. All alerts of a rule have the same URL, so the reader caches
// valid ones.
func (s *scanner) scanURL(r *reader, guess *Alert) {
	const maxURLs, maxBytes = 256, 4 << 10
	from := s.pos
	raw := s.rawString()
	r.url = r.urls[string(raw)]
	if r.url != "" || s.gaveUp {
		return
	}
	end := s.pos
	s.pos = from
	r.generator = s.appendString(r.generator[:0])
	scanned := !s.gaveUp && s.pos == end
	cacheable := len(raw) > 0 && len(raw) <= maxBytes
	if !scanned || !cacheable || !r.checkURL(guess) {
		return
	}
	if r.urls == nil || len(r.urls) == maxURLs {
		r.urls = make(map[string]string)
	}
	r.urls[string(raw)] = r.url
}

func (s *scanner) scanTime(r *reader, cached *cachedDate) int64 {
	rest := s.body[s.pos:]
	clock, isPrometheusLayout := timeOfDay(rest)
	if isPrometheusLayout && cached.midnight != 0 && string(rest[:len(cached.json)]) == string(cached.json[:]) {
		s.pos += len(prometheusTime)
		return cached.midnight + clock
	}
	r.text = s.appendString(r.text[:0])
	ns, err := parseTime(r.text)
	if err != nil {
		s.giveUp()
	}
	// Do not cache a date at either end of the representable range, where times are clamped.
	inRange := ns > 0 && ns < maxTime.UnixNano()-int64(24*time.Hour)
	if isPrometheusLayout && len(r.text) == len(prometheusTime)-2 && inRange {
		copy(cached.json[:], rest)
		cached.midnight = ns - clock
	}
	return ns
}

// prometheusTime is the layout in which Prometheus writes times.
const prometheusTime = `"2006-01-02T15:04:05.000Z"`

// timeOfDay returns the nanoseconds since midnight if b begins with a time in the layout
// prometheusTime. It does not validate the date.
func timeOfDay(b []byte) (ns int64, ok bool) {
	if len(b) < len(prometheusTime) {
		return 0, false
	}
	ok = b[0] == '"' && b[11] == 'T' && b[14] == ':' && b[17] == ':' && b[20] == '.' && b[24] == 'Z' && b[25] == '"'
	digit := func(i int) int64 {
		ok = ok && b[i]-'0' <= 9
		return int64(b[i] - '0')
	}
	h := digit(12)*10 + digit(13)
	m := digit(15)*10 + digit(16)
	s := digit(18)*10 + digit(19)
	ms := ((h*60+m)*60+s)*1000 + digit(21)*100 + digit(22)*10 + digit(23)
	inRange := h < 24 && m < 60 && s < 60
	return ms * int64(time.Millisecond), ok && inRange
}

// literalPrefixLen returns the number of leading bytes of s that are ASCII and need no escaping in
// a JSON string. It checks eight bytes at a time.
func literalPrefixLen[S string | []byte](s S) int {
	const everyByte = 0x0101010101010101
	i := 0
	for ; i+8 <= len(s); i += 8 {
		b := s[i : i+8]
		w := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
			uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
		// Each subtraction sets the top bit of any byte that is too small. A borrow can only mark
		// later bytes.
		marks := w | (w - ' '*everyByte) | ((w ^ '"'*everyByte) - everyByte) | ((w ^ '\\'*everyByte) - everyByte)
		marks &= 0x80 * everyByte
		if marks != 0 {
			return i + bits.TrailingZeros64(marks)/8
		}
	}
	for i < len(s) && s[i] >= ' ' && s[i] < 0x80 && s[i] != '"' && s[i] != '\\' {
		i++
	}
	return i
}
