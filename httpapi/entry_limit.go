package httpapi

import (
	"bytes"
	"io"
	"net/http"

	"tocsin/httpapi/respond"
)

// Limits on the JSON in a body. Once decoded, an entry of three bytes can take hundreds, so the body's
// size alone does not protect the node's memory. Real alerts and silences are large enough to come
// close to DefaultMaxBodyBytes first.
const (
	maxListEntries = 100_000   // in one list
	maxEntries     = 400_000   // in all lists together
	maxFields      = 2_000_000 // in all objects together
)

// inObject marks an object in entryLimit.open.
const inObject = -1

// entryLimit is a reader that fails as soon as the JSON that passes through it has too many entries,
// and so before a decoder allocates them. It leaves the syntax to that decoder.
type entryLimit struct {
	r io.Reader
	// scale multiplies the limits.
	scale int
	err   error

	inString, escaped bool
	// open has the number of entries so far for each enclosing list, or inObject.
	open            []int32
	entries, fields int
}

// limitEntries applies the limits to body, which belongs to r. They grow with each multiple of DefaultMaxBodyBytes in
// maxBytes.
func limitEntries(r *http.Request, body io.Reader, maxBytes int64) io.Reader {
	if r.ContentLength >= 0 && r.ContentLength <= 2*maxListEntries {
		return body // too short to reach a limit, as most posts of alerts are
	}
	return &entryLimit{r: body, scale: int(max(1, maxBytes/DefaultMaxBodyBytes))}
}

func (l *entryLimit) Read(p []byte) (n int, err error) {
	if l.err == nil {
		n, err = l.r.Read(p)
		l.err = l.scan(p[:n])
	}
	if l.err != nil {
		return 0, l.err
	}
	return n, err
}

// scan counts the entries in the next part of the body. An empty list or object counts as one entry.
func (l *entryLimit) scan(p []byte) error {
	for i := 0; i < len(p); i++ {
		if l.inString {
			i += l.skipString(p[i:])
			continue
		}
		switch p[i] {
		case '"':
			l.inString = true
			continue
		case ']', '}':
			l.open = l.open[:max(0, len(l.open)-1)]
			continue
		case '[':
			l.open = append(l.open, 0)
		case '{':
			l.open = append(l.open, inObject)
		case ',':
		default:
			continue
		}
		if err := l.count(); err != nil {
			return err
		}
	}
	return nil
}

// skipString returns the index of the next quote in p, or len(p). It ends the string unless that quote
// is escaped.
func (l *entryLimit) skipString(p []byte) int {
	end := bytes.IndexByte(p, '"')
	if end < 0 {
		end = len(p)
	}
	start := end // of the backslashes before the quote
	for start > 0 && p[start-1] == '\\' {
		start--
	}
	l.escaped = (start == 0 && l.escaped) != ((end-start)%2 == 1)
	if end < len(p) {
		l.inString, l.escaped = l.escaped, false
	}
	return end
}

// count adds an entry to the innermost list or object.
func (l *entryLimit) count() error {
	if len(l.open) == 0 {
		return nil
	}
	list := &l.open[len(l.open)-1]
	if *list == inObject {
		l.fields++
	} else {
		*list++
		l.entries++
	}
	switch {
	case int(*list) > maxListEntries*l.scale:
		return &respond.TooManyError{Limit: maxListEntries * l.scale, What: "entries in one list"}
	case l.entries > maxEntries*l.scale:
		return &respond.TooManyError{Limit: maxEntries * l.scale, What: "entries in all its lists"}
	case l.fields > maxFields*l.scale:
		return &respond.TooManyError{Limit: maxFields * l.scale, What: "fields"}
	default:
		return nil
	}
}
