package v2

import (
	"net/http"
	"strconv"
	"sync"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/httpapi/answer"
)

// buffer is JSON in the making. Text is appended to it and sent in pieces, so
// that a listing of any length needs little memory and its first bytes leave
// early.
type buffer struct {
	b    []byte
	w    http.ResponseWriter
	rc   *http.ResponseController
	sent bool
	err  error
	// seconds are times that were formatted. Ends and updates lie within a few minutes.
	seconds [512]struct {
		unix int64
		text []byte
	}
}

// A piece is sent when it is longer than sendAt. The reader of a piece has
// pieceTimeout to take it.
const (
	sendAt       = 256 << 10
	pieceTimeout = time.Minute
	// room is what a buffer has beyond sendAt, so that it seldom grows: one
	// alert.
	room = 16 << 10
	// maxKept is the size up to which a buffer is kept for reuse.
	maxKept = 1 << 20
)

var buffers = sync.Pool{New: func() any { return &buffer{b: make([]byte, 0, sendAt+room)} }}

// newBuffer is an empty buffer that will answer w. Give it back with finish.
func newBuffer(w http.ResponseWriter) *buffer {
	b, _ := buffers.Get().(*buffer)
	b.b, b.w, b.rc, b.sent, b.err = b.b[:0], w, http.NewResponseController(w), false, nil
	return b
}

// spill sends what is there if it is enough for a piece. It reports whether it
// makes sense to go on: the reader is still there.
func (b *buffer) spill() bool {
	if len(b.b) >= sendAt {
		b.send()
	}
	return b.err == nil
}

// send writes one piece. A status of 200 goes before the first.
func (b *buffer) send() {
	if b.err == nil {
		// Where the writer has no deadlines (behind a timeout of the whole
		// request) that is as good.
		_ = b.rc.SetWriteDeadline(time.Now().Add(pieceTimeout))
		if !b.sent {
			b.w.Header().Set("Content-Type", answer.ContentType)
			b.w.WriteHeader(http.StatusOK)
			b.sent = true
		}
		_, b.err = b.w.Write(b.b)
	}
	b.b = b.b[:0]
}

// finish ends the answer with a newline and gives the buffer back. The error is
// that of a reader who is gone.
func (b *buffer) finish() error {
	b.b = append(b.b, '\n')
	if !b.sent {
		b.w.Header().Set("Content-Length", strconv.Itoa(len(b.b)))
	}
	b.send()
	err := b.err
	b.w, b.rc = nil, nil
	if cap(b.b) <= maxKept {
		buffers.Put(b)
	}
	return err
}

func (b *buffer) raw(s string) { b.b = append(b.b, s...) }

// text appends s as a JSON string. Bytes that are not UTF-8 become U+FFFD.
func (b *buffer) text(s string) {
	b.b = alert.AppendJSON(b.b, s)
}

// texts appends an array of strings.
func (b *buffer) texts(ss []string) {
	b.b = append(b.b, '[')
	for i, s := range ss {
		if i > 0 {
			b.b = append(b.b, ',')
		}
		b.text(s)
	}
	b.b = append(b.b, ']')
}

// moment appends a time in nanoseconds since the Unix epoch as a JSON string,
// in UTC with milliseconds; 0 is the zero time.
func (b *buffer) moment(ns int64) {
	if ns == 0 {
		b.raw(`"0001-01-01T00:00:00.000Z"`)
		return
	}
	t := time.Unix(0, ns).UTC()
	s := &b.seconds[uint64(t.Unix())%uint64(len(b.seconds))]
	if s.text == nil || s.unix != t.Unix() {
		s.unix, s.text = t.Unix(), t.AppendFormat(s.text[:0], `"2006-01-02T15:04:05.`)
	}
	ms := t.Nanosecond() / 1e6
	b.b = append(append(b.b, s.text...), '0'+byte(ms/100), '0'+byte(ms/10%10), '0'+byte(ms%10), 'Z', '"')
}

const hexDigits = "0123456789abcdef"

// fingerprint appends 16 hexadecimal digits as a JSON string.
func (b *buffer) fingerprint(fp uint64) {
	b.b = append(b.b, '"')
	for shift := 60; shift >= 0; shift -= 4 {
		b.b = append(b.b, hexDigits[fp>>shift&0xf])
	}
	b.b = append(b.b, '"')
}

// alert appends one alert in Alertmanager's order of fields.
func (b *buffer) alert(a *alert.Alert, st *dispatcher.AlertStatus, receivers []string) {
	b.raw(`{"annotations":`)
	b.b = a.Annotations.AppendJSON(b.b)
	b.raw(`,"endsAt":`)
	b.moment(a.EndsAt)
	b.raw(`,"fingerprint":`)
	b.fingerprint(a.Fingerprint)
	b.raw(`,"receivers":[`)
	for i, r := range receivers {
		if i > 0 {
			b.b = append(b.b, ',')
		}
		b.receiver(r)
	}
	b.raw(`],"startsAt":`)
	b.moment(a.StartsAt)
	b.raw(`,"status":{"inhibitedBy":`)
	b.texts(st.InhibitedBy)
	b.raw(`,"mutedBy":`)
	b.texts(st.MutedBy)
	b.raw(`,"silencedBy":`)
	b.texts(st.SilencedBy)
	b.raw(`,"state":"`)
	b.raw(string(st.State))
	b.raw(`"},"updatedAt":`)
	b.moment(a.UpdatedAt)
	if g := a.Generator(); g != "" {
		b.raw(`,"generatorURL":`)
		b.text(g)
	}
	b.raw(`,"labels":`)
	b.b = a.Labels.AppendJSON(b.b)
	b.b = append(b.b, '}')
}

func (b *buffer) receiver(name string) {
	b.raw(`{"name":`)
	b.text(name)
	b.b = append(b.b, '}')
}
