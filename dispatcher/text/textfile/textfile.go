package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Mark is the byte order mark in UTF-8.
const Mark = "\uFEFF"

// maxBytes limits the size of a file.
const maxBytes = 16 << 20

// ErrTooLarge is wrapped in the error for a file that exceeds the limit.
var ErrTooLarge = errors.New("the file is larger than 16 MiB")

// ReadBytes is like os.ReadFile, but fails if the file is too large. It accepts a pipe.
func ReadBytes(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(f)
}

// ReadAll is like ReadBytes, for an open file.
func ReadAll(f *os.File) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(raw) > maxBytes {
		return nil, &fs.PathError{Op: "read", Path: f.Name(), Err: ErrTooLarge}
	}
	return raw, nil
}

// Unmark converts raw as its byte order mark says, and removes the mark. It leaves other files unchanged.
func Unmark(raw []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), raw) // these decoders never fail
	return text
}

// Check returns an *EncodingError unless text is UTF-8. name is the file name for the error.
func Check(name string, text []byte) error {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) {
			return &EncodingError{File: name, Line: number}
		}
	}
	return nil
}

// EncodingAdvice describes an EncodingError without its position.
const EncodingAdvice = "this line is not UTF-8 text; save the file with the encoding UTF-8"

// EncodingError reports the first line of a file that is not text.
type EncodingError struct {
	File string
	Line int
}

// Error implements error. It doesn't quote the line, which may hold a secret.
func (e *EncodingError) Error() string {
	return fmt.Sprintf("%s:%d: %s", e.File, e.Line, EncodingAdvice)
}

// Secret returns the secret in a file's bytes, without the white space around it. A secret need not be
// valid UTF-8.
func Secret(raw []byte) string { return strings.TrimSpace(string(Unmark(raw))) }

// ReadSecret returns the [Secret] of the file at path.
func ReadSecret(path string) (string, error) {
	raw, err := ReadBytes(path)
	return Secret(raw), err
}
