package transport

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"html"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// minSecretLen is the length in bytes of the shortest secret that is masked on its own. Masking
	// shorter secrets would garble too much ordinary text. They are still masked as part of the
	// path, header or user:password pair in which they were sent.
	minSecretLen = 4
	// A secret of at least minEmbeddedLen bytes is masked even inside a word.
	minEmbeddedLen = 8
	// maxMaskedBytes is the length to which a text is truncated before masking.
	maxMaskedBytes = 16 << 10
)

// Mask returns text with the secrets replaced. It truncates text to maxMaskedBytes.
func (s Secrets) Mask(text string) string { return s.MaskFirst(text, maxMaskedBytes) }

// MaskFirst is like Mask, but truncates text to the given length.
func (s Secrets) MaskFirst(text string, limit int) string {
	hidden := make([]bool, len(text))
	hide := func(from, to int) {
		for i := from; i < to; i++ {
			hidden[i] = true
		}
	}
	if len(text) > limit {
		text = text[:limit]
		hide(max(0, limit-maxMaskedBytes/4), limit) // the truncation may have split a secret
	}
	s.find(text, hide)
	var out strings.Builder
	for i := range len(text) {
		switch {
		case !hidden[i]:
			out.WriteByte(text[i])
		case i == 0 || !hidden[i-1]:
			out.WriteString("<secret>")
		}
	}
	return out.String()
}

// publicPart matches the well-known parts of a URL that publicWords omits, mostly because they are
// too short to be masked in a text.
var publicPart = regexp.MustCompile(`^(api|eu|jql|www|v?\d)?$`)

// MaskURL returns the scheme and domain of u, and the well-known parts of its subdomain and path.
// Some services put the token in the subdomain.
func MaskURL(u *url.URL) string {
	if u.Host == "" {
		return "<secret>"
	}
	host, path := strings.Split(u.Host, "."), strings.Split(u.EscapedPath(), "/")
	if net.ParseIP(u.Hostname()) == nil {
		maskParts(host[:max(0, len(host)-2)])
	}
	maskParts(path)
	text := u.Scheme + "://" + strings.Join(host, ".") + strings.Join(path, "/")
	if u.RawQuery != "" {
		text += "?<secret>"
	}
	return text
}

func isPublicPart(s string) bool { return publicWords[s] || publicPart.MatchString(s) }

func maskParts(parts []string) {
	for n, s := range parts {
		if !isPublicPart(s) {
			parts[n] = "<secret>"
		}
	}
}

// find reports the byte range of each secret in the text to the hide callback. It finds secrets
// verbatim, in base64 and in hex, under up to four levels of escaping.
func (s Secrets) find(text string, hide func(from, to int)) {
	r := newMappedText(text)
	for range 5 {
		decoded := string(r.text)
		for _, at := range slices.Concat(s.findVerbatim(decoded), s.findEncoded(decoded)) {
			hide(r.offsets[at[0]], r.offsets[at[1]])
		}
		next := r.unescape()
		if len(next.text) == len(r.text) {
			return
		}
		r = next
	}
}

// findVerbatim returns the start and end of each secret in the text.
func (s Secrets) findVerbatim(text string) (found [][]int) {
	folded := foldText(text)
	for secret, visible := range s {
		for end := 0; ; {
			i := strings.Index(folded[end:], secret)
			if i < 0 {
				break
			}
			start := end + i
			end = start + len(secret)
			if len(secret) >= minEmbeddedLen || isWord(text, start, end) {
				found = append(found, []int{start, end - visible})
			}
		}
	}
	return found
}

// foldText normalizes text for comparison without changing its length. It replaces plus signs with
// spaces, as form encoding does, and converts ASCII letters to lower case, because a receiver may
// change their case.
func foldText(text string) string {
	out := []byte(text)
	for i, c := range out {
		switch {
		case c == '+':
			out[i] = ' '
		case c >= 'A' && c <= 'Z':
			out[i] = c + 'a' - 'A'
		}
	}
	return string(out)
}

// isWord reports whether text[from:to] has no alphanumeric neighbors.
func isWord(text string, from, to int) bool {
	startsWord := from == 0 || !isAlphanumeric(text[from-1])
	endsWord := to == len(text) || !isAlphanumeric(text[to])
	return startsWord && endsWord
}

func isAlphanumeric(c byte) bool {
	return c >= '0' && c <= '9' || c >= 'A' && c <= 'Z' || c >= 'a' && c <= 'z' || c >= 0x80
}

// base64Run matches the base64 encoding of four or more bytes, in either alphabet.
var base64Run = regexp.MustCompile(`[0-9A-Za-z+/_-]{6,}={0,2}`)

// hexRun matches the hex encoding of four or more bytes.
var hexRun = regexp.MustCompile(`[0-9A-Fa-f]{8,}`)

var standardAlphabet = strings.NewReplacer("-", "+", "_", "/", "=", "")

// findEncoded returns the start and end of each run of base64 or hex that decodes to a text with a
// secret. The encoding may start in the middle of a run, for example after a path segment, so it
// tries each alignment.
func (s Secrets) findEncoded(text string) (found [][]int) {
	search := func(runs *regexp.Regexp, alignments int, decode func(string) ([]byte, error)) {
		for _, at := range runs.FindAllStringIndex(text, -1) {
			run := standardAlphabet.Replace(text[at[0]:at[1]])
			for skip := range alignments {
				plain, _ := decode(run[skip:]) // decodes everything but a trailing odd digit
				if len(s.findVerbatim(string(plain))) > 0 {
					found = append(found, at)
				}
			}
		}
	}
	search(base64Run, 4, base64.RawStdEncoding.DecodeString)
	search(hexRun, 2, hex.DecodeString)
	return found
}

// mappedText is a decoded text that maps back to the original. Byte i of the text was decoded from
// original[offsets[i]:offsets[i+1]].
type mappedText struct {
	text    []byte
	offsets []int
}

func newMappedText(text string) mappedText {
	r := mappedText{[]byte(text), make([]int, len(text)+1)}
	for i := range r.offsets {
		r.offsets[i] = i
	}
	return r
}

// unescape removes one layer of URL, HTML, JSON and Go escapes. The result is shorter if there were
// any.
func (r mappedText) unescape() mappedText {
	out := mappedText{make([]byte, 0, len(r.text)), make([]int, 0, len(r.offsets))}
	for i := 0; i < len(r.text); {
		plain, n := unescapeFirst(r.text[i:])
		for _, c := range []byte(plain) {
			out.text = append(out.text, c)
			out.offsets = append(out.offsets, r.offsets[i])
		}
		i += n
	}
	out.offsets = append(out.offsets, r.offsets[len(r.text)])
	return out
}

// unescapeFirst decodes the escape sequence or single byte at the start of the text. It also
// returns the number of bytes consumed.
func unescapeFirst(text []byte) (plain string, n int) {
	switch c := text[0]; {
	case c == '%' && len(text) >= 3:
		if b, err := strconv.ParseUint(string(text[1:3]), 16, 8); err == nil {
			return string([]byte{byte(b)}), 3
		}
	case c == '&':
		const maxEscapeLen = 10
		if end := bytes.IndexByte(text[:min(len(text), maxEscapeLen)], ';'); end > 0 {
			entity := string(text[:end+1])
			if plain := html.UnescapeString(entity); plain != entity {
				return plain, len(entity)
			}
		}
	case c == '\\' && len(text) >= 2:
		const maxEscapeLen = 10
		escape := string(text[:min(len(text), maxEscapeLen)])
		if char, wide, rest, err := strconv.UnquoteChar(escape, '"'); err == nil {
			if !wide {
				return string([]byte{byte(char)}), len(escape) - len(rest)
			}
			return string(char), len(escape) - len(rest)
		}
		if !isAlphanumeric(text[1]) {
			return string(text[1:2]), 2
		}
	}
	return string(text[:1]), 1
}
