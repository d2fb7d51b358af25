package load

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"
)

// Sink receives webhooks. It does as little as possible, because it shares the CPUs with the
// servers. It counts the notifications that arrive at ProbePath, which are for the alerts created
// by [Probes], and discards all others. The caller must call Close.
type Sink struct {
	*httptest.Server
	arrived chan struct{}

	mu          sync.Mutex // guards the fields below
	seen        map[string]bool
	lastArrival time.Time
	duplicates  int
	awaited     int
}

// ProbePath is the path at which a Sink counts notifications.
const ProbePath = "/page"

// NewSink listens on a loopback address.
func NewSink() *Sink {
	s := &Sink{arrived: make(chan struct{}, 1), seen: make(map[string]bool)}
	s.Server = httptest.NewServer(http.HandlerFunc(s.receive))
	return s
}

var bodies = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func (s *Sink) receive(_ http.ResponseWriter, r *http.Request) {
	if r.URL.Path != ProbePath {
		_, _ = discard(r.Body)
		return
	}
	body := bodies.Get().(*bytes.Buffer)
	defer bodies.Put(body)
	body.Reset()
	_, err := body.ReadFrom(r.Body)
	_, id, found := bytes.Cut(body.Bytes(), []byte(`"id":"`))
	if err != nil || !found {
		return
	}
	id, _, _ = bytes.Cut(id, []byte(`"`))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen[string(id)] {
		s.duplicates++
		return
	}
	s.seen[string(id)], s.lastArrival = true, time.Now()
	if len(s.seen) < s.awaited {
		return
	}
	select {
	case s.arrived <- struct{}{}:
	default:
	}
}

// Await waits until n groups have been notified, and returns the time of the last notification.
// Only one goroutine may wait at a time.
func (s *Sink) Await(ctx context.Context, n int) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		s.mu.Lock()
		s.awaited = n
		got, last := len(s.seen), s.lastArrival
		s.mu.Unlock()
		if got >= n {
			return last, nil
		}
		if err := ctx.Err(); err != nil {
			return last, fmt.Errorf("wait for %d notifications, got %d: %w", n, got, err)
		}
		select {
		case <-s.arrived:
		case <-ctx.Done():
		}
	}
}

// Duplicates returns the number of duplicate notifications.
func (s *Sink) Duplicates() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.duplicates
}
