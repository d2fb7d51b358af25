package dev

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestSinkPrintsNotifications(t *testing.T) {
	var out bytes.Buffer
	s := &sink{screen: &screen{out: &out}, now: func() time.Time { return time.Date(2026, 11, 20, 8, 0, 0, 0, time.UTC) }}
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(`{"receiver":"leads","externalURL":"http://127.0.0.1:9193",
		"state":"Critical, escalated","title":"Disk is full","why":"Nobody acknowledged.","where":"db1 · `+strings.Repeat("é", 100)+`"}`))
	s.nodes = []*node{{name: "node1", apiAddress: "127.0.0.1:9093"}, {name: "node2", apiAddress: "127.0.0.1:9193"}}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	want := `
08:00:00  Critical, escalated: Disk is full
          db1 · ` + strings.Repeat("é", 63) + `…
          node2 notified leads. Nobody acknowledged.
`
	if w.Code != http.StatusOK || out.String() != want {
		t.Errorf("got status %d and printed\n%s, want\n%s", w.Code, out.String(), want)
	}
	w = httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", strings.NewReader("nonsense")))
	if w.Code != http.StatusBadRequest {
		t.Errorf("invalid JSON: got status %d, want 400", w.Code)
	}
}

func TestBrokenSinkFailsOnlyMembers(t *testing.T) {
	s := &sink{screen: &screen{out: new(bytes.Buffer)}, now: time.Now}
	s.broken.Store(true)
	for receiver, want := range map[string]int{"ann": http.StatusServiceUnavailable, "sms": http.StatusOK} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", strings.NewReader(`{"receiver":"`+receiver+`"}`)))
		if w.Code != want {
			t.Errorf("%s: got status %d, want %d", receiver, w.Code, want)
		}
	}
}
