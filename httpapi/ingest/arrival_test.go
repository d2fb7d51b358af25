package ingest_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tocsin/httpapi/ingest"
)

// A request that waited in a socket is dated by its arrival, with and without TLS (I17). The
// timestamp comes from the kernel, so the test must use real time.
func TestIngestUsesArrivalTime(t *testing.T) {
	const lies = 1500 * time.Millisecond
	for name, start := range map[string]func(*httptest.Server){
		"plain": (*httptest.Server).Start, "TLS": (*httptest.Server).StartTLS,
	} {
		for _, lain := range []time.Duration{0, lies} {
			t.Run(name+" "+lain.String(), func(t *testing.T) {
				t.Parallel()
				door, k := newIngester(nil)
				srv := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					time.Sleep(lain)
					if _, err := door.Ingest(r, "v2"); err != nil {
						t.Error(err)
					}
				}))
				srv.Config.ConnContext = ingest.WithConn
				start(srv)
				defer srv.Close()
				before := time.Now()
				answer, err := srv.Client().Post(srv.URL, "application/json", strings.NewReader(`[{"labels":{"a":"1"}}]`))
				if err != nil {
					t.Fatal(err)
				}
				_ = answer.Body.Close()
				took := time.Since(before)
				if len(k.alerts) != 1 {
					t.Fatalf("%d alerts were taken", len(k.alerts))
				}
				// The tolerance is the duration of the rest of the exchange.
				came := time.Unix(0, k.alerts[0].UpdatedAt).Sub(before)
				if slack := 100 * time.Millisecond; came < lain-took-slack || came > took-lain+slack {
					t.Errorf("it came after %v, want at once: all took %v, of which it lay %v", came, took, lain)
				}
			})
		}
	}
}
