package httpapi_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"tocsin/httpapi"
)

// The budget is eight times the body limit of 1000 bytes, so nine bodies of 900 bytes exceed it.
func TestTotalBodySizeIsLimited(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) { o.Web.MaxBodyBytes = 1000 })
	send := func(body io.Reader) *httptest.ResponseRecorder {
		req := httptest.NewRequest("POST", "/api/v2/alerts", body)
		req.ContentLength = -1
		req.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		n.server.Handler().ServeHTTP(w, req)
		return w
	}
	part := "[" + strings.Repeat(" ", 899)
	var wg sync.WaitGroup
	var writers []*io.PipeWriter
	for range 8 {
		in, out := io.Pipe()
		writers = append(writers, out)
		wg.Go(func() {
			defer in.Close() // otherwise the writer would block after a rejected request
			if w := send(in); w.Code != http.StatusOK {
				t.Errorf("slow request within the budget: got %d %s, want 200", w.Code, w.Body)
			}
		})
		// The empty write completes on the next read, by which time the first write has been
		// counted.
		for _, text := range []string{part, ""} {
			if _, err := io.WriteString(out, text); err != nil {
				t.Fatal(err)
			}
		}
	}
	w := send(strings.NewReader(part + "]"))
	if w.Code != http.StatusServiceUnavailable || !strings.HasPrefix(w.Body.String(), `{"code":503,"message":"too many large requests`) {
		t.Errorf("ninth concurrent request: got %d %s, want 503", w.Code, w.Body)
	}
	for _, out := range writers {
		_, _ = io.WriteString(out, "]")
		_ = out.Close()
	}
	wg.Wait()
	if w := send(strings.NewReader(part + "]")); w.Code != http.StatusOK {
		t.Errorf("after the slow requests finished: got %d %s, want 200", w.Code, w.Body)
	}
}
