package cli

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// isControl reports whether r is a control character. This includes bidirectional controls, which
// can reverse the rest of a line.
func isControl(r rune) bool {
	if r < utf8.RuneSelf { // each character of the output is tested, and a search of the table is slow
		return r < ' ' || r == '\x7f'
	}
	return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)
}

// escapingWriter replaces control characters with \uXXXX escapes, so that untrusted text cannot
// control the terminal. It preserves tabs and line endings. JSON output keeps its meaning, because
// JSON uses the same escapes.
type escapingWriter struct{ io.Writer }

// Write implements io.Writer.
func (v escapingWriter) Write(p []byte) (int, error) {
	var out []byte
	copied := 0 // p[:copied] has been copied to out
	for i := 0; i < len(p); {
		r, n := utf8.DecodeRune(p[i:])
		if isControl(r) && r != '\t' && r != '\n' && !bytes.HasPrefix(p[i:], []byte("\r\n")) {
			out = fmt.Appendf(append(out, p[copied:i]...), `\u%04x`, r)
			copied = i + n
		}
		i += n
	}
	if copied == 0 {
		return v.Writer.Write(p)
	}
	if _, err := v.Writer.Write(append(out, p[copied:]...)); err != nil {
		return 0, err
	}
	return len(p), nil
}

var whiteSpace = strings.NewReplacer("\n", " ", "\t", " ", "\r", " ")

// oneLine returns text as it is printed within a line, so that its width is known.
func oneLine(text string) string {
	if !strings.ContainsFunc(text, isControl) {
		return text
	}
	var escaped strings.Builder
	_, _ = whiteSpace.WriteString(escapingWriter{&escaped}, text) // a strings.Builder cannot fail
	return escaped.String()
}

// unescaped returns the writer that an escapingWriter wraps. It is needed for binary output, and for
// the escape sequences of the help topics.
func unescaped(w io.Writer) io.Writer {
	if v, ok := w.(escapingWriter); ok {
		return v.Writer
	}
	return w
}
