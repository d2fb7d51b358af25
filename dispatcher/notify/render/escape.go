package render

import (
	"html"
	"strings"
	"unicode"
)

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

func oneWord(s string) string { return notEmpty(strings.Join(strings.Fields(s), "_")) }

func notEmpty(s string) string {
	if s == "" {
		return "none"
	}
	return s
}

// withoutControls replaces line breaks and other control characters with spaces. It returns a text
// that has none unchanged.
func withoutControls(s string) string {
	if !strings.ContainsFunc(s, unicode.IsControl) {
		return s
	}
	return oneLine(strings.Join(strings.FieldsFunc(s, unicode.IsControl), " "))
}

// Escapers, for field.escape.

var escapeSlack = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace

func escapeSlackText(s string) string { return DefuseMentions(escapeSlack(s)) }

func escapeHTMLLines(s string) string {
	return strings.ReplaceAll(html.EscapeString(s), "\n", "<br>\n")
}

func escapeMarkdown(s string) string { return escapeWithBackslash(s, "_*`[") }

func escapeMarkdownV2(s string) string { return escapeWithBackslash(s, "\\_*[]()~`>#+-=|{}.!") }

func escapeWithBackslash(s, special string) string {
	var b strings.Builder
	for _, r := range s {
		if strings.ContainsRune(special, r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}
