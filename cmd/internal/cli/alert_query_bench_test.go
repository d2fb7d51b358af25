package cli_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tocsin/cmd/internal/cli"
)

func BenchmarkAlertQuery(b *testing.B) {
	alerts := make([]string, 20_000)
	for i := range alerts {
		alerts[i] = fmt.Sprintf(`{"labels":{"alertname":"Rule%d","instance":"host%d:9100","job":"node","severity":"warning","site":"eu","team":"t%d"},`+
			`"annotations":{"summary":"Disk of host%[2]d is almost full","description":"The disk has less than five percent left."},`+
			`"startsAt":"2026-11-20T08:00:%02[4]d.000Z","fingerprint":"%016[2]x","receivers":[{"name":"team"}],"status":{"state":"active"}}`, i%100, i, i%30, i%60)
	}
	bodies := map[string]string{"/api/v2/alerts": "[" + strings.Join(alerts, ",") + "]", "/api/v2/alerts/groups": "[]", "/api/tocsin/v1/acks": "{}"}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, bodies[r.URL.Path]) }))
	defer server.Close()
	for b.Loop() {
		var errs strings.Builder
		if cli.Main([]string{"alert", "query", "-A", "--address", server.URL}, cli.Streams{Out: io.Discard, Err: &errs}) != 0 {
			b.Fatal(errs.String())
		}
	}
}
