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

// reader accepts a number of chunks and then disconnects.
type reader struct {
	sink
	pieces, deadlines, limit int
}

func (r *reader) SetWriteDeadline(time.Time) error {
	r.deadlines++
	return nil
}

func (r *reader) Write(p []byte) (int, error) {
	if r.pieces++; r.pieces > r.limit {
		return 0, errors.New("connection reset")
	}
	return r.sink.Write(p)
}

func TestLongResponsesAreChunked(t *testing.T) {
	n := newNode(t)
	for i := range 8000 {
		n.put(fmt.Sprintf("alertname=A,instance=host-%d", i))
	}
	r := &reader{sink: sink{header: http.Header{}}, limit: 1000}
	n.handler.ServeHTTP(r, httptest.NewRequest("GET", "/api/v2/alerts", nil))
	if r.pieces < 5 || r.deadlines != r.pieces {
		t.Errorf("%d pieces with %d deadlines of their own", r.pieces, r.deadlines)
	}
	if r.bytes < 2_000_000 || r.header.Get("Content-Length") != "" {
		t.Errorf("%d bytes, Content-Length %q", r.bytes, r.header.Get("Content-Length"))
	}
	n.disp.asked = 0
	gone := &reader{sink: sink{header: http.Header{}}, limit: 1}
	n.handler.ServeHTTP(gone, httptest.NewRequest("GET", "/api/v2/alerts", nil))
	if gone.pieces > 2 || n.disp.asked > 4000 {
		t.Errorf("%d pieces were sent to a reader who was gone, and %d of 8000 alerts looked at", gone.pieces, n.disp.asked)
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
	for some := range slices.Chunk(want, 1000) { // new alerts join those that a listing has sorted
		n.do("GET", "/api/v2/alerts?filter=a=b", "")
		n.store.Put(now, some)
	}
	slices.SortFunc(want, func(a, b alert.Alert) int { return alert.CompareFingerprint(&a, &b) })
	var got []struct{ StartsAt, GeneratorURL string }
	if err := json.Unmarshal(n.do("GET", "/api/v2/alerts", "").Body.Bytes(), &got); err != nil || len(got) != len(want) {
		t.Fatalf("%d alerts: %v", len(got), err)
	}
	for i, a := range want {
		if start := alert.Time(a.StartsAt).Format("2006-01-02T15:04:05.000Z"); got[i].StartsAt != start || got[i].GeneratorURL != a.GeneratorURL {
			t.Fatalf("alert %d is %v, want %s %s", i, got[i], start, a.GeneratorURL)
		}
	}
}
