package markup

import (
	"encoding/json"
	"regexp"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Runes returns the length of s in characters.
func Runes(s string) int { return utf8.RuneCountInString(s) }

// ByteLen returns the length of s in bytes.
func ByteLen(s string) int { return len(s) }

// UTF16Units returns the length of s as JavaScript counts it, with an emoji as two.
func UTF16Units(s string) int {
	n := 0
	for _, r := range s {
		n += max(utf16.RuneLen(r), 1)
	}
	return n
}

// telegramEntity matches the HTML entities that Telegram shows as one character.
var telegramEntity = regexp.MustCompile(`&(lt|gt|amp|quot|#\d{1,4});`)

// TelegramHTMLLen returns the length of the visible text. Telegram also limits the text with its
// markup, to 32 KiB, so the result is at least an eighth of the size.
func TelegramHTMLLen(s string) int {
	visible := telegramEntity.ReplaceAllString(htmlTag.ReplaceAllString(s, ""), "?")
	return max(UTF16Units(visible), (len(s)+7)/8)
}

// IsJSON reports whether text is a JSON object or array.
func IsJSON(text string) bool {
	text = strings.TrimSpace(text)
	return (strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[")) && json.Valid([]byte(text))
}

// ValueSize returns the size of a free-form value in a request, where JSON is not quoted again.
func ValueSize(s string) int {
	if IsJSON(s) {
		return len(s)
	}
	return JSONSize(s)
}

// JSONSize returns the length of s as encoded by encoding/json, without the quotes.
func JSONSize(s string) int {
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
