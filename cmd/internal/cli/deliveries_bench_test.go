package cli_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"tocsin/cmd/internal/cli"
	"tocsin/httpapi/apitypes"
)

// BenchmarkDeliveries lists 100,000 deliveries of 1,250 groups. It measures only the command.
func BenchmarkDeliveries(b *testing.B) {
	const count = 100_000
	entries := make([]string, count)
	for i := range entries {
		group := fmt.Sprintf(`{}:{alertname="KubePodCrashLooping", namespace="shop", pod="api-%d"}`, i/4%1250)
		entries[i] = fmt.Sprintf(`{"seq":%d,"id":"%032[1]x","receiver":"team","integration":"webhook[%d]","group":%q,`+
			`"node":"0123456789abcdef","node_name":"node1","outcome":"sent","reason":"first","firing":1,"resolved":0,"tries":1,`+
			`"at":"2026-11-20T08:00:00.000Z","took_ms":12}`, count-i, i%4, group)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rest := entries
		if before, err := strconv.Atoi(r.FormValue("before")); err == nil {
			rest = entries[count-before+1:]
		}
		fmt.Fprintf(w, `{"deliveries":[%s]}`, strings.Join(rest[:min(len(rest), apitypes.MaxLimit)], ","))
	}))
	defer server.Close()
	b.ReportAllocs()
	for b.Loop() {
		var errs strings.Builder
		if cli.Main([]string{"deliveries", "--since", "5d", "--address", server.URL}, cli.Streams{Out: io.Discard, Err: &errs}) != 0 {
			b.Fatal(errs.String())
		}
	}
}
