package match

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/alertmanager/pkg/labels"
)

// This file reads the matchers that people type into forms and commands. The API and the configuration
// keep Alertmanager's syntax.

const (
	typographicQuotes = `´‘’‚“”„«»‹›＂「」`
	// otherQuotedPattern leaves out the values whose meaning would change in double quotes.
	otherQuotedPattern = `'(?:[^'"\\]|\\[^'"])*'|\x60[^\x60"\\]*\x60|` +
		`[` + typographicQuotes + `](?:[^"\\` + typographicQuotes + `]|\\[^"])*[` + typographicQuotes + `]`
)

// typedPattern finds a matcher. Its groups are the operator, a value in other quotes, and a semicolon
// after the value. It also finds quoted text, closed or not, so that the search skips it.
var typedPattern = regexp.MustCompile(`(?:` + namePattern + `)\s*(={2,3}|=~|!~|!=|=)\s*` +
	`(?:` + quotedPattern + `?|(` + otherQuotedPattern + `)|[^\s,;]*)(;\s*)?|` + quotedPattern + `?`)

// Respell corrects the habits of other languages: single or typographic quotes around a value, "==", and a
// semicolon between matchers. Alertmanager would take each as part of the value. Text in double quotes stays.
func Respell(text string) string {
	var out strings.Builder
	done := 0
	replace := func(from, to int, with string) {
		out.WriteString(text[done:from] + with)
		done = to
	}
	all := typedPattern.FindAllStringSubmatchIndex(text, -1)
	for i, found := range all {
		operator, value, semicolon := found[2:4], found[4:6], found[6:8]
		if operator[0] >= 0 && strings.HasPrefix(text[operator[0]:operator[1]], "==") {
			replace(operator[0], operator[1], "=")
		}
		if value[0] >= 0 && (value[1] == len(text) || strings.IndexByte(" \t\r\n,;}", text[value[1]]) >= 0) {
			_, opening := utf8.DecodeRuneInString(text[value[0]:])
			_, closing := utf8.DecodeLastRuneInString(text[:value[1]])
			replace(value[0], value[1], `"`+text[value[0]+opening:value[1]-closing]+`"`)
		}
		if semicolon[0] >= 0 && i+1 < len(all) && all[i+1][0] == semicolon[1] && all[i+1][2] >= 0 {
			replace(semicolon[0], semicolon[1], ", ")
		}
	}
	return out.String() + text[done:]
}

// listEndPattern matches a matcher and the brace that ends its list, but not the brace of x=~a{2}.
var listEndPattern = regexp.MustCompile(`^(.*"[\s,]*|[^{]*)\}[\s,]*$`)

// SplitTyped returns a text for [Parse] for each typed matcher. It accepts what [Respell] corrects, a
// Prometheus selector, spaces between matchers, and more text after braces.
func SplitTyped(text string) []string {
	parts, rest := CutSelector(Respell(text))
	if len(parts) > 0 && rest == "" {
		return parts
	}
	for _, part := range split(rest) {
		parts = append(parts, listEndPattern.ReplaceAllString(strings.TrimLeft(part, "{ "), "$1"))
	}
	return parts
}

// TypingHints tells the user how the typed texts were read as ms, if that is not obvious.
func TypingHints(ms []*labels.Matcher, typed ...string) []string {
	hints := QuoteWarnings(ms)
	if len(ms) > 0 && slices.ContainsFunc(typed, func(text string) bool { return Respell(text) != text }) {
		hints = append(hints, "read as "+ListText(ms)+"; a value in straight double quotes is taken as it is")
	}
	return hints
}
