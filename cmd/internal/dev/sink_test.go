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
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(`{"version":"4","status":"firing","receiver":"team","notification_reason":"first notification",
		"externalURL":"http://127.0.0.1:9193","commonAnnotations":{"summary":"Disk is full.","escalation":"Nobody acknowledged."},
		"alerts":[{"status":"firing","labels":{"severity":"critical","alertname":"DiskFull","instance":"db1"}},
		{"status":"resolved","labels":{"alertname":"Slow","namespace":"shop-production","pod":"checkout-7d9f8-4xk2p","severity":"warning"}}]}`))
	s.nodes = []*node{{name: "node1", apiAddress: "127.0.0.1:9093"}, {name: "node2", apiAddress: "127.0.0.1:9193"}}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	want := `
08:00:00  NOTIFICATION FIRING from node2 to team (first notification)
          Nobody acknowledged.
          Disk is full.
          firing   DiskFull instance=db1 severity=critical
          resolved Slow namespace=shop-production pod=checkout-7d9f8-4xk2p
                   severity=warning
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
