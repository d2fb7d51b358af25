package v2_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

// disconnectingWriter is a ResponseWriter that accepts a limited number of chunks and then fails.
type disconnectingWriter struct {
	discardWriter
	chunks, deadlines, limit int
}

func (r *disconnectingWriter) SetWriteDeadline(time.Time) error {
	r.deadlines++
	return nil
}

func (r *disconnectingWriter) Write(p []byte) (int, error) {
	r.chunks++
	if r.chunks > r.limit {
		return 0, errors.New("connection reset")
	}
	return r.discardWriter.Write(p)
}

func TestLongResponsesAreChunked(t *testing.T) {
	n := newNode(t)
	for i := range 8000 {
		n.put(fmt.Sprintf("alertname=A,instance=host-%d", i))
	}
	r := &disconnectingWriter{discardWriter: discardWriter{header: http.Header{}}, limit: 1000}
	n.handler.ServeHTTP(r, httptest.NewRequest("GET", "/api/v2/alerts", nil))
	if r.chunks < 5 || r.deadlines != r.chunks {
		t.Errorf("got %d chunks and %d write deadlines, want at least 5 chunks with one deadline each", r.chunks, r.deadlines)
	}
	if r.bytes < 2_000_000 || r.header.Get("Content-Length") != "" {
		t.Errorf("got %d bytes with Content-Length %q, want at least 2 MB without that header", r.bytes, r.header.Get("Content-Length"))
	}
	n.disp.statusCalls = 0
	gone := &disconnectingWriter{discardWriter: discardWriter{header: http.Header{}}, limit: 1}
	n.handler.ServeHTTP(gone, httptest.NewRequest("GET", "/api/v2/alerts", nil))
	if gone.chunks > 2 || n.disp.statusCalls > 4000 {
		t.Errorf("after a disconnect: wrote %d chunks and examined %d of 8000 alerts, want at most 2 and 4000", gone.chunks, n.disp.statusCalls)
	}
}

// A listing of several chunks has every alert once, ordered by fingerprint, with its own times and
// URL.
func TestLongResponsesAreComplete(t *testing.T) {
	t.Parallel()
	n, random := newNode(t), rand.New(rand.NewPCG(1, 2))
	want := make([]alert.Alert, 3000)
	for i := range want {
		want[i] = alert.FromLabels(labelsOf(fmt.Sprint("instance=", i)))
		want[i].StartsAt, want[i].GeneratorURL = int64(random.Uint64()), fmt.Sprint(`/"`, i%500)
	}
	for batch := range slices.Chunk(want, 1000) { // each batch is added to alerts that a listing has already sorted
		n.do("GET", "/api/v2/alerts?filter=a=b", "")
		n.store.Put(now, batch)
	}
	slices.SortFunc(want, func(a, b alert.Alert) int { return alert.CompareFingerprint(&a, &b) })
	var got []struct{ StartsAt, GeneratorURL string }
	if err := json.Unmarshal(n.do("GET", "/api/v2/alerts", "").Body.Bytes(), &got); err != nil || len(got) != len(want) {
		t.Fatalf("got %d alerts (error %v), want %d", len(got), err, len(want))
	}
	for i, a := range want {
		if start := alert.Time(a.StartsAt).Format("2006-01-02T15:04:05.000Z"); got[i].StartsAt != start || got[i].GeneratorURL != a.GeneratorURL {
			t.Fatalf("alert %d is %v, want %s %s", i, got[i], start, a.GeneratorURL)
		}
	}
}
