package render

import (
	"regexp"
	"unicode/utf16"
	"unicode/utf8"
)

func runes(s string) int { return utf8.RuneCountInString(s) }

func byteLen(s string) int { return len(s) }

func utf16Units(s string) int {
	n := 0
	for _, r := range s {
		n += max(utf16.RuneLen(r), 1)
	}
	return n
}

// telegramEntity matches the HTML entities that Telegram shows as one character.
var telegramEntity = regexp.MustCompile(`&(lt|gt|amp|quot|#\d{1,4});`)

// telegramHTMLLen returns the length of the visible text. Telegram also limits the text with its
// markup, to 32 KiB, so the result is at least an eighth of the size.
func telegramHTMLLen(s string) int {
	visible := telegramEntity.ReplaceAllString(htmlTag.ReplaceAllString(s, ""), "?")
	return max(utf16Units(visible), (len(s)+7)/8)
}

// valueSize returns the size of a free-form value in a request, where JSON is not quoted again.
func valueSize(s string) int {
	if IsJSON(s) {
		return len(s)
	}
	return jsonSize(s)
}

// jsonSize returns the length of s as encoded by encoding/json, without the quotes.
func jsonSize(s string) int {
	n := 0
	for _, r := range s {
		switch {
		case r == '"', r == '\\', r == '\n', r == '\r', r == '\t':
			n += 2
		case r < ' ', r == '<', r == '>', r == '&', r == '\u2028', r == '\u2029', r == utf8.RuneError:
			n += len(`\u0000`)
		default:
			n += utf8.RuneLen(r)
		}
	}
	return n
}
