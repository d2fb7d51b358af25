package load_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/bench/load"
)

var start = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func TestPodsCountAndSize(t *testing.T) {
	seen := make(map[string]bool)
	for i, b := range slices.Collect(load.Pods(0, 300, start).EndingIn(time.Hour)) {
		var alerts []struct{ Labels, Annotations map[string]string }
		if err := json.Unmarshal(b, &alerts); err != nil {
			t.Fatalf("body %d: %v", i, err)
		}
		if len(alerts) > load.PerRequest {
			t.Errorf("body %d has %d alerts, want at most %d", i, len(alerts), load.PerRequest)
		}
		for _, a := range alerts {
			size := 0
			for _, v := range a.Annotations {
				size += len(v)
			}
			if len(a.Labels) != 10 || size < 170 || size > 200 {
				t.Fatalf("an alert has %d labels and %d bytes of annotations, want 10 labels and 170 to 200 bytes", len(a.Labels), size)
			}
			seen[fmt.Sprint(a.Labels)] = true
		}
	}
	if len(seen) != 300 {
		t.Errorf("%d different alerts, want 300", len(seen))
	}
}

func TestPostAllPostsEachOnce(t *testing.T) {
	var mu sync.Mutex
	got := make(map[string]int)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		got[r.Method+" "+r.URL.Path+" "+string(b)]++
	}))
	defer srv.Close()
	c := load.NewClient(3)
	defer c.Close()
	bodies := slices.Collect(load.Probes(0, 1000).EndingIn(time.Hour))
	if err := c.PostAll(context.Background(), srv.URL+"/api/v2/alerts", slices.Values(bodies)); err != nil {
		t.Fatalf("post: %v", err)
	}
	for _, b := range bodies {
		if n := got["POST /api/v2/alerts "+string(b)]; n != 1 {
			t.Errorf("a body was posted %d times, want once", n)
		}
	}
}

func TestPostAllStopsAtAnError(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no room", http.StatusServiceUnavailable)
	}))
	defer srv.Close()
	c := load.NewClient(2)
	defer c.Close()
	err := c.PostAll(context.Background(), srv.URL, load.Probes(0, 1000).EndingIn(0))
	if err == nil || !strings.Contains(err.Error(), "no room") {
		t.Errorf("PostAll() = %v, want an error with the response's body", err)
	}
}

func TestSinkCountsDuplicatesSeparately(t *testing.T) {
	s := load.NewSink()
	defer s.Close()
	before := time.Now()
	for _, id := range []string{"a", "b", "a"} {
		body := fmt.Sprintf(`{"groupLabels":{"id":%q},"alerts":[]}`, id)
		resp, err := http.Post(s.URL+load.ProbePath, "application/json", strings.NewReader(body))
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("post: %v, %v", resp, err)
		}
		resp.Body.Close()
	}
	if last, err := s.Await(t.Context(), 2); err != nil || last.Before(before) || s.Duplicates() != 1 {
		t.Errorf("Await() = %v, %v with %d duplicates; want a time after the first post, and 1 duplicate", last, err, s.Duplicates())
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := s.Await(ctx, 3); err == nil {
		t.Errorf("Await succeeded with too few notifications")
	}
}
