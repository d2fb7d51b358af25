package notify_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
)

const ackAPIKey = "read-only-s3cret"

func lookUpAck(t *testing.T, kind string, h http.HandlerFunc) (*notify.ExternalAck, error) {
	t.Helper()
	server := httptest.NewServer(h)
	defer server.Close()
	keyFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(ackAPIKey+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := notify.AckSourceConfig{Type: kind, URL: server.URL, KeyFile: keyFile, ServiceIDs: []string{"P1", "P2"}}
	return notify.NewAckSource(c, notify.Options{}).Lookup(ctx, "{}:{}")
}

func TestAckSourceResponses(t *testing.T) {
	const (
		byAnn = `{"status":"acknowledged","acknowledgements":[{"at":"2026-01-02T03:00:00Z","acknowledger":{"summary":"Ann\n Lee"}}]}`
		byBob = `{"status":"acknowledged","acknowledgements":[{"at":"2026-01-02T02:00:00Z"},{"at":"2026-01-02T04:00:00Z","acknowledger":{"summary":"Bob"}}]}`
		genie = `,"acknowledged":true,"createdAt":"2026-01-02T03:00:00Z","report":{"ackTime":120000,"acknowledgedBy":"ann@example.org"}}}`
	)
	for _, c := range []struct {
		kind   string
		status int
		body   string
		want   string // the acknowledgement, "none", or a part of the error
	}{
		{"pagerduty", 200, `{"incidents":[]}`, "none"},
		{"pagerduty", 200, `{"incidents":[` + byBob + `]}`, "Bob at 04:00"},
		{"pagerduty", 200, `{"incidents":[` + byBob + `,` + byAnn + `]}`, "Ann Lee at 03:00"},
		{"pagerduty", 200, `{"incidents":[` + byAnn + `,{"status":"triggered"}]}`, "none"},
		{"pagerduty", 200, `{"incidents":[` + byAnn + `],"more":true}`, "set service_ids"},
		{"pagerduty", 200, `{"incidents":[{"status":"acknowledged"}]}`, "expected format"},
		{"pagerduty", 200, `{}`, "expected format"},
		{"pagerduty", 429, ``, "status 429"},
		{"pagerduty", 307, ``, "status 307; check api_url"},
		{"opsgenie", 200, `{"data":{"status":"open"` + genie, "ann@example.org at 03:02"},
		{"opsgenie", 200, `{"data":{"status":"closed"` + genie, "none"},
		{"opsgenie", 404, `{"message":"Alert does not exist","requestId":"1"}`, "none"},
		{"opsgenie", 404, `Not Found`, "status 404; check api_url"},
		{"opsgenie", 200, `null`, "expected format"},
	} {
		a, err := lookUpAck(t, c.kind, func(w http.ResponseWriter, r *http.Request) {
			if ids := r.URL.Query()["service_ids[]"]; c.kind == "pagerduty" && len(ids) != 2 {
				t.Errorf("got a request for %s, want two service IDs", r.URL)
			}
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			io.WriteString(w, c.body)
		})
		got := "none"
		if err != nil {
			got = err.Error()
		} else if a != nil {
			got = a.By + " at " + a.At.Format("15:04")
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s, %d %s: got %q, want %q", c.kind, c.status, c.body, got, c.want)
		}
	}
}

func TestAckSourceMasksAnEchoedKey(t *testing.T) {
	_, err := lookUpAck(t, "opsgenie", func(w http.ResponseWriter, r *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		io.WriteString(conn, r.Header.Get("Authorization")+"\r\n\r\n")
	})
	if err == nil || strings.Contains(err.Error(), ackAPIKey) {
		t.Errorf("got error %v, want one without the key", err)
	}
}
