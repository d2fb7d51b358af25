package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/go-openapi/strfmt"

	"tocsin/dispatcher/text/textfile"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

// maxImportBytes limits the input of an import. It equals the limit of a response, so every export fits.
const maxImportBytes = 256 << 20

// readSilences returns the silences of all JSON arrays in the file that args names, or else in in.
func readSilences(in io.Reader, args []string) ([]apitypes.SilenceEntry, error) {
	name := "standard input"
	if len(args) > 0 {
		f, err := os.Open(args[0])
		if err != nil {
			return nil, err
		}
		defer f.Close()
		in, name = f, args[0]
	}
	raw, err := io.ReadAll(io.LimitReader(in, maxImportBytes+1))
	if err != nil {
		return nil, err
	}
	if len(raw) > maxImportBytes {
		return nil, fmt.Errorf("%s is larger than %d MiB; split it", name, maxImportBytes>>20)
	}
	f := silenceFile{name: name, rest: textfile.Unmark(raw), line: 1}
	if err := textfile.Check(name, f.rest); err != nil {
		return nil, err
	}
	return f.readAll()
}

// silenceFile decodes JSON arrays of silences, and keeps track of the line.
type silenceFile struct {
	name string
	// rest is the unread text, which begins in line.
	rest []byte
	line int
}

func (f *silenceFile) position() string { return fmt.Sprintf("%s:%d", f.name, f.line) }

// advance consumes n bytes.
func (f *silenceFile) advance(n int) {
	f.line += bytes.Count(f.rest[:n], []byte("\n"))
	f.rest = f.rest[n:]
}

// skip consumes white space and the given characters.
func (f *silenceFile) skip(chars string) {
	f.advance(len(f.rest) - len(bytes.TrimLeft(f.rest, " \t\r\n"+chars)))
}

func (f *silenceFile) readAll() (all []apitypes.SilenceEntry, err error) {
	for f.skip(""); ; {
		var elements []json.RawMessage
		err := json.NewDecoder(bytes.NewReader(f.rest)).Decode(&elements)
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			f.advance(int(syntax.Offset) - 1)
			return nil, fmt.Errorf("%s: invalid JSON: %w", f.position(), err)
		}
		if err != nil || elements == nil { // with --prune, taking null for an empty array would end every silence
			return nil, fmt.Errorf("%s: expected a complete JSON array of silences, as printed by `tocsin silence query -o json`", f.position())
		}
		f.advance(len("["))
		for _, raw := range elements {
			f.skip(",")
			e, err := f.readEntry(raw)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f.position(), err)
			}
			all = append(all, e)
		}
		f.skip("")
		f.advance(len("]"))
		f.skip(textfile.Mark) // each of several concatenated files may have a byte order mark
		if len(f.rest) == 0 {
			return all, nil
		}
	}
}

// readEntry consumes raw, the next element of an array.
func (f *silenceFile) readEntry(raw []byte) (apitypes.SilenceEntry, error) {
	var s struct {
		client.Silence
		Key *string `json:"key"`
		// These take the forms of a time that API v2 takes.
		StartsAt  strfmt.DateTime `json:"startsAt"`
		EndsAt    strfmt.DateTime `json:"endsAt"`
		UpdatedAt strfmt.DateTime `json:"updatedAt"`
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields() // a misspelled key or isRegex would change the meaning
	err := d.Decode(&s)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		f.advance(min(int(wrong.Offset), len(raw)))
		return apitypes.SilenceEntry{}, fmt.Errorf("%s cannot be of type %s",
			strings.TrimSuffix("silence."+strings.TrimPrefix(wrong.Field, "Silence."), "."), wrong.Value)
	}
	if wrong, ok := errors.AsType[*time.ParseError](err); ok {
		f.advance(max(0, bytes.Index(raw, []byte(`"`+wrong.Value+`"`))))
		return apitypes.SilenceEntry{}, fmt.Errorf("%q is not a time such as 2027-01-09T22:00:00Z", wrong.Value)
	}
	if err != nil {
		return apitypes.SilenceEntry{}, errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	s.Silence.StartsAt, s.Silence.EndsAt = time.Time(s.StartsAt), time.Time(s.EndsAt)
	if s.Key != nil {
		if err := setKey(&s.Silence, *s.Key); err != nil {
			return apitypes.SilenceEntry{}, err
		}
	}
	e := apitypes.SilenceEntry{Source: f.position(), Silence: s.Silence}
	f.advance(len(raw))
	return e, nil
}

// setKey gives s a key. It rejects an empty one, which is usually an unset variable.
func setKey(s *client.Silence, key string) error {
	if key == "" {
		return errors.New("the key is empty")
	}
	if s.Annotations == nil {
		s.Annotations = make(map[string]string)
	}
	s.Annotations[model.SilenceKey] = key
	return nil
}
