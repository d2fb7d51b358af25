package envfile

import (
	"errors"
	"regexp"
	"strings"
)

// specialInWord matches what needs a backslash in a word.
var specialInWord = regexp.MustCompile(`[\s"'\\]`)

// JoinWords returns a value that systemd splits into the given words.
func JoinWords(words []string) string {
	escaped := make([]string, len(words))
	for i, w := range words {
		escaped[i] = specialInWord.ReplaceAllString(w, `\$0`)
	}
	return strings.Join(escaped, " ")
}

// ErrUnterminatedQuote means that a command line ends within quotes.
var ErrUnterminatedQuote = errors.New("unterminated quote in flags")

// SplitWords splits line into words, honoring quotes and backslashes as systemd does. Unlike in a
// shell, a backslash also escapes within single quotes. A backslash before a newline continues the line, as
// in unit files. The words are complete even if the error is ErrUnterminatedQuote.
func SplitWords(line string) ([]string, error) {
	var out []string
	var word strings.Builder
	inWord, quote := false, rune(0)
	escaped := false
	for _, c := range line {
		switch {
		case escaped:
			escaped = false
			if c != '\n' {
				word.WriteRune(c)
				inWord = true
			}
		case c == '\\':
			escaped = true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, inWord = c, true
		case quote == 0 && (c == ' ' || c == '\t' || c == '\n' || c == '\r'):
			if inWord {
				out = append(out, word.String())
			}
			word.Reset()
			inWord = false
		default:
			word.WriteRune(c)
			inWord = true
		}
	}
	if inWord {
		out = append(out, word.String())
	}
	if quote != 0 {
		return out, ErrUnterminatedQuote
	}
	return out, nil
}
