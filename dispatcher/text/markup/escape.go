package markup

import (
	"cmp"
	"html"
	"regexp"
	"strings"
	"unicode"
)

// OneLine replaces each run of white space with one space.
func OneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

// OneWord joins the words of s with underscores. The result is never empty.
func OneWord(s string) string { return NotEmpty(strings.Join(strings.Fields(s), "_")) }

// NotEmpty replaces an empty text with "none".
func NotEmpty(s string) string { return cmp.Or(s, "none") }

// WithoutControls replaces line breaks and other control characters with spaces. It returns a text
// that has none unchanged.
func WithoutControls(s string) string {
	if !strings.ContainsFunc(s, unicode.IsControl) {
		return s
	}
	return OneLine(strings.Join(strings.FieldsFunc(s, unicode.IsControl), " "))
}

// mentionStart matches an @ that Telegram, or Slack with link_names, may turn into a mention, and
// the character before it. It skips email addresses, but not _@here_, which is italic text.
var mentionStart = regexp.MustCompile(`(\B|_)@\b`)

// urlPattern matches a URL in text. Its groups are the part up to the host, and the rest.
var urlPattern = regexp.MustCompile(`(https?://[^\s/?#]+)([/?#]\S*)`)

// DefuseMentions puts a zero-width space after each @ that may start a mention. That would break a
// URL, so there it percent-encodes the @. Leaving URLs alone is not safe, because a service may not
// take the same text for a URL.
func DefuseMentions(text string) string {
	text = urlPattern.ReplaceAllStringFunc(text, func(link string) string {
		parts := urlPattern.FindStringSubmatch(link)
		return parts[1] + mentionStart.ReplaceAllString(parts[2], "${1}%40")
	})
	return mentionStart.ReplaceAllString(text, "${1}@\u200b")
}

// EscapeSlack escapes the characters that Slack reserves.
var EscapeSlack = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace

// EscapeSlackText is like EscapeSlack, and also defuses mentions.
func EscapeSlackText(s string) string { return DefuseMentions(EscapeSlack(s)) }

// EscapeHTMLLines escapes s for HTML, and keeps its line breaks.
func EscapeHTMLLines(s string) string {
	return strings.ReplaceAll(html.EscapeString(s), "\n", "<br>\n")
}

// EscapeMarkdown escapes s for the first version of Telegram's Markdown.
func EscapeMarkdown(s string) string { return escapeWithBackslash(s, "_*`[") }

// EscapeMarkdownV2 escapes s for the second version.
func EscapeMarkdownV2(s string) string { return escapeWithBackslash(s, "\\_*[]()~`>#+-=|{}.!") }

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
