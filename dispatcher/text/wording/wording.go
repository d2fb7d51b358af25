package wording

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Count returns the number and the noun, as in "1 alert" or "2 alerts".
func Count(n int, noun string) string { return strconv.Itoa(n) + " " + Noun(n, noun) }

// Thousands formats n, which must not be negative, with thousands separators.
func Thousands(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Noun returns the noun if n is 1, and otherwise its regular plural.
func Noun(n int, noun string) string {
	stem, endsInY := strings.CutSuffix(noun, "y")
	switch {
	case n == 1:
		return noun
	case endsInY && !strings.ContainsAny(stem[max(0, len(stem)-1):], "aeiou"):
		return stem + "ies"
	case strings.HasSuffix(noun, "s"):
		return noun + "es"
	default:
		return noun + "s"
	}
}

// Truncate returns text as valid UTF-8 of at most maxBytes. A text that was too long ends in an
// ellipsis, for which maxBytes must have room.
func Truncate(text string, maxBytes int) string {
	const ellipsis = "…"
	if len(text) <= maxBytes {
		return strings.ToValidUTF8(text, "")
	}
	return strings.ToValidUTF8(text[:maxBytes-len(ellipsis)], "") + ellipsis
}

// StripControls keeps untrusted text on one line, and in its order. It replaces control characters and
// line separators with spaces, and removes bidirectional controls.
func StripControls(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsControl(r), r == '\u2028', r == '\u2029':
			return ' '
		case unicode.Is(unicode.Bidi_Control, r):
			return -1
		default:
			return r
		}
	}, text)
}

// Capitalize changes the first letter of text to upper case, if it is an ASCII letter.
func Capitalize(text string) string {
	if text == "" || text[0] > unicode.MaxASCII {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// AppendNew appends name to a list of names, unless the list has it.
func AppendNew(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}
