package v2

import (
	"encoding/binary"
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/httpapi/respond"
)

// streamWriter writes a JSON response in chunks, so that a listing of any length needs little
// memory and starts early. It sends each chunk in the background while it encodes the next, because
// socket writes account for a third of a listing's time.
type streamWriter struct {
	buf []byte
	// sender tracks the goroutine that sends a chunk. While that goroutine runs, it owns the fields
	// from chunk to err.
	sender sync.WaitGroup
	chunk  []byte
	w      http.ResponseWriter
	rc     *http.ResponseController
	sent   bool
	err    error

	// zone is that of the node. Alertmanager prints updatedAt in it.
	zone alert.Zone
	// urls caches the JSON encoding of generator URLs, because all alerts of a rule have the same
	// URL. It holds only the first few hundred URLs of a response.
	urls map[string][]byte
	// days caches formatted dates.
	days [64]struct {
		midnight int64
		text     []byte
	}
}

// A chunk is sent once it has chunkSize bytes. The client has chunkTimeout to read it.
const (
	chunkSize    = 256 << 10
	chunkTimeout = time.Minute
	// chunkSlack is extra capacity for the last alert of a chunk, so that the buffer rarely grows.
	chunkSlack = 16 << 10
	// maxPooledBytes is the largest buffer that is kept for reuse.
	maxPooledBytes = 1 << 20
)

var streamWriters = sync.Pool{New: func() any {
	return &streamWriter{buf: make([]byte, 0, chunkSize+chunkSlack), urls: make(map[string][]byte)}
}}

// newStreamWriter returns an empty writer for w. The caller must defer release.
func newStreamWriter(w http.ResponseWriter, zone alert.Zone) *streamWriter {
	b, _ := streamWriters.Get().(*streamWriter)
	b.buf = b.buf[:0]
	b.w = w
	b.zone = zone
	b.rc = http.NewResponseController(w)
	b.sent = false
	b.err = nil
	return b
}

// flushIfFull sends the buffer if it holds a full chunk. It reports whether the client is still
// reading.
func (b *streamWriter) flushIfFull() bool {
	if len(b.buf) < chunkSize {
		return true
	}
	b.sender.Wait()
	if b.err != nil {
		return false
	}
	b.chunk, b.buf = b.buf, slices.Grow(b.chunk[:0], chunkSize+chunkSlack)
	b.sender.Go(func() { b.send(b.chunk) })
	return true
}

// send writes one chunk, preceded by the status 200 if it is the first.
func (b *streamWriter) send(chunk []byte) {
	// Behind http.TimeoutHandler the writer has no deadlines, and needs none.
	_ = b.rc.SetWriteDeadline(time.Now().Add(chunkTimeout))
	if !b.sent {
		b.w.Header().Set("Content-Type", respond.ContentType)
		b.w.WriteHeader(http.StatusOK)
		b.sent = true
	}
	_, b.err = b.w.Write(chunk)
}

// finish sends the rest of the response and a newline. An error means that the client is gone.
func (b *streamWriter) finish() error {
	b.sender.Wait()
	if b.err != nil {
		return b.err
	}
	b.buf = append(b.buf, '\n')
	if !b.sent {
		b.w.Header().Set("Content-Length", strconv.Itoa(len(b.buf)))
	}
	b.send(b.buf)
	return b.err
}

// release waits for the pending write and returns b to the pool, so that nothing is written after
// the handler has returned or panicked.
func (b *streamWriter) release() {
	b.sender.Wait()
	b.w, b.rc = nil, nil
	clear(b.urls)
	if max(cap(b.buf), cap(b.chunk)) <= maxPooledBytes {
		streamWriters.Put(b)
	}
}

func (b *streamWriter) appendRaw(s string) { b.buf = append(b.buf, s...) }

// appendStrings appends ss as the elements of a JSON array.
func appendStrings(dst []byte, ss []string) []byte {
	for i, s := range ss {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = alert.AppendJSON(dst, s)
	}
	return dst
}

// appendTimeIn is like appendTime, in the given zone.
func (b *streamWriter) appendTimeIn(dst []byte, ns int64, zone alert.Zone) []byte {
	if zone == 0 {
		return b.appendTime(dst, ns)
	}
	return zone.At(ns).AppendFormat(dst, `"2006-01-02T15:04:05.000Z07:00"`)
}

// appendTime appends a time as a JSON string, in UTC with milliseconds. ns is in nanoseconds since
// the Unix epoch, with 0 standing for the zero time.
func (b *streamWriter) appendTime(dst []byte, ns int64) []byte {
	if ns <= 0 {
		return alert.Time(ns).AppendFormat(dst, `"2006-01-02T15:04:05.000Z"`)
	}
	const day = int64(24 * time.Hour)
	d, midnight := &b.days[ns/day%int64(len(b.days))], ns-ns%day
	if d.text == nil || d.midnight != midnight {
		d.midnight, d.text = midnight, alert.Time(ns).AppendFormat(d.text[:0], `"2006-01-02T`)
	}
	ms := uint32((ns - midnight) / 1e6)
	h := ms / 3600_000
	m := ms / 60_000 % 60
	s := ms / 1000 % 60
	return append(append(dst, d.text...), '0'+byte(h/10), '0'+byte(h%10), ':', '0'+byte(m/10), '0'+byte(m%10), ':',
		'0'+byte(s/10), '0'+byte(s%10), '.', '0'+byte(ms/100%10), '0'+byte(ms/10%10), '0'+byte(ms%10), 'Z', '"')
}

// appendAlert appends one alert, with its fields in Alertmanager's order.
func (b *streamWriter) appendAlert(a *dispatcher.GroupedAlert) {
	var fingerprint [8]byte
	binary.BigEndian.PutUint64(fingerprint[:], a.Alert.Fingerprint)
	dst := a.Alert.Annotations.AppendJSON(append(b.buf, `{"annotations":`...))
	dst = b.appendTimeIn(append(dst, `,"endsAt":`...), a.Alert.EndsAt, a.Alert.EndZone)
	dst = hex.AppendEncode(append(dst, `,"fingerprint":"`...), fingerprint[:])
	dst = append(dst, `","receivers":[`...)
	for i, r := range a.Receivers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendReceiver(dst, r)
	}
	dst = b.appendTimeIn(append(dst, `],"startsAt":`...), a.Alert.StartsAt, a.Alert.StartZone)
	dst = appendStatus(append(dst, ','), a.Status)
	dst = b.appendTimeIn(append(dst, `,"updatedAt":`...), a.Alert.UpdatedAt, b.zone)
	if a.Alert.GeneratorURL != "" {
		dst = b.appendURL(append(dst, `,"generatorURL":`...), a.Alert.GeneratorURL)
	}
	b.buf = append(a.Alert.Labels.AppendJSON(append(dst, `,"labels":`...)), '}')
}

// appendStatus appends the member "status" of an alert.
func appendStatus(dst []byte, st *dispatcher.AlertStatus) []byte {
	dst = appendStrings(append(dst, `"status":{"inhibitedBy":[`...), st.InhibitedBy)
	dst = appendStrings(append(dst, `],"mutedBy":[`...), st.MutedBy)
	dst = appendStrings(append(dst, `],"silencedBy":[`...), st.SilencedBy)
	return append(append(append(dst, `],"state":"`...), st.State...), `"}`...)
}

func (b *streamWriter) appendURL(dst []byte, url string) []byte {
	const maxURLs, maxBytes = 256, 4 << 10
	if json, ok := b.urls[url]; ok {
		return append(dst, json...)
	}
	out := alert.AppendJSON(dst, url)
	if json := out[len(dst):]; len(b.urls) < maxURLs && len(json) <= maxBytes {
		b.urls[url] = slices.Clone(json)
	}
	return out
}

func appendReceiver(dst []byte, name string) []byte {
	return append(alert.AppendJSON(append(dst, `{"name":`...), name), '}')
}
