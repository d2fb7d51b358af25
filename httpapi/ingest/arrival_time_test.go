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
	const longDelay = 1500 * time.Millisecond
	for name, start := range map[string]func(*httptest.Server){
		"plain": (*httptest.Server).Start, "TLS": (*httptest.Server).StartTLS,
	} {
		for _, delay := range []time.Duration{0, longDelay} {
			t.Run(name+" "+delay.String(), func(t *testing.T) {
				t.Parallel()
				ingester, posted := newIngester(nil)
				srv := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					time.Sleep(delay)
					if _, err := ingester.Ingest(r, "v2"); err != nil {
						t.Error(err)
					}
				}))
				srv.Config.ConnContext = ingest.WithConn
				start(srv)
				defer srv.Close()
				before := time.Now()
				resp, err := srv.Client().Post(srv.URL, "application/json", strings.NewReader(`[{"labels":{"a":"1"}}]`))
				if err != nil {
					t.Fatal(err)
				}
				_ = resp.Body.Close()
				took := time.Since(before)
				if len(posted.alerts) != 1 {
					t.Fatalf("the dispatcher received %d alerts, want 1", len(posted.alerts))
				}
				// The tolerance is the duration of the rest of the exchange.
				arrival := time.Unix(0, posted.alerts[0].UpdatedAt).Sub(before)
				if slack := 100 * time.Millisecond; arrival < delay-took-slack || arrival > took-delay+slack {
					t.Errorf("arrival time = %v after the request started, want about 0 (the request took %v, including a delay of %v)", arrival, took, delay)
				}
			})
		}
	}
}
