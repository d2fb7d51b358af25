package testkit

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Sink is a webhook receiver that keeps what it is told. Safe for concurrent
// use.
type Sink struct {
	Name string
	// URL is where to tell it.
	URL string

	mu       sync.Mutex
	arrivals []Arrival
	respond  func(try int, m *Message) SinkResponse
	closed   chan struct{} // closed by Close
	srv      *httptest.Server
}

// SinkResponse says how a sink treats a request.
type SinkResponse struct {
	// Code is the status; 0 is 200.
	Code int
	// Delay is how long the answer takes.
	Delay  time.Duration
	Header http.Header
}

// Arrival is one request that a sink got.
type Arrival struct {
	// At is when it came in.
	At     time.Time
	Header http.Header
	// Message is its body; nil with Problem set when it is none.
	Message *Message
	Problem string
	// Code is what the sink answered; 0 if the sender went away first.
	Code int
}

// Accepted reports whether the sender was told that it arrived.
func (a Arrival) Accepted() bool { return a.Code/100 == 2 }

// Message is the body of a webhook, version 4.
type Message struct {
	Version           string            `json:"version"`
	GroupKey          string            `json:"groupKey"`
	TruncatedAlerts   uint64            `json:"truncatedAlerts"`
	Receiver          string            `json:"receiver"`
	Status            string            `json:"status"`
	Reason            string            `json:"notification_reason"`
	GroupLabels       map[string]string `json:"groupLabels"`
	CommonLabels      map[string]string `json:"commonLabels"`
	CommonAnnotations map[string]string `json:"commonAnnotations"`
	ExternalURL       string            `json:"externalURL"`
	Alerts            []MessageAlert    `json:"alerts"`
}

// MessageAlert is an alert in a Message.
type MessageAlert struct {
	Status       string            `json:"status"`
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL"`
	Fingerprint  string            `json:"fingerprint"`
}

// NewSink starts a sink on loopback.
func NewSink(t testing.TB, name string) *Sink {
	t.Helper()
	return NewSinkAt(t, name, "127.0.0.1:0")
}

// NewSinkAt starts a sink on an address.
func NewSinkAt(t testing.TB, name, addr string) *Sink {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatalf("start sink %s: %v", name, err)
	}
	s := NewSinkOn(name, l)
	t.Cleanup(s.Close)
	return s
}

// NewSinkOn starts a sink on a listener. The caller must call Close.
func NewSinkOn(name string, l net.Listener) *Sink {
	s := &Sink{Name: name, URL: "http://" + l.Addr().String() + "/" + name, closed: make(chan struct{})}
	s.srv = &httptest.Server{Listener: l, Config: &http.Server{Handler: s, ReadHeaderTimeout: 10 * time.Second}}
	s.srv.Start()
	return s
}

// Close ends the sink. Who waits for an answer gets none.
func (s *Sink) Close() {
	close(s.closed)
	s.srv.CloseClientConnections()
	s.srv.Close()
}

// DisableKeepAlives makes every message need a connection of its own.
func (s *Sink) DisableKeepAlives() { s.srv.Config.SetKeepAlivesEnabled(false) }

// Respond sets how requests are treated from now on. Try counts all requests of
// the sink from 1.
func (s *Sink) Respond(f func(try int, m *Message) SinkResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.respond = f
}

// RespondWith makes the sink answer all requests with a code from now on; 0 makes it
// take them again.
func (s *Sink) RespondWith(code int) {
	s.Respond(func(int, *Message) SinkResponse { return SinkResponse{Code: code} })
}

// ServeHTTP takes one notification.
func (s *Sink) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a := Arrival{At: time.Now(), Header: r.Header.Clone()}
	body, err := io.ReadAll(io.LimitReader(r.Body, 64<<20))
	var m Message
	switch {
	case err != nil:
		a.Problem = err.Error()
	case r.Method != http.MethodPost:
		a.Problem = "the method is " + r.Method
	case !strings.HasPrefix(r.Header.Get("Content-Type"), "application/json"):
		a.Problem = "the content type is " + r.Header.Get("Content-Type")
	default:
		if err := json.Unmarshal(body, &m); err != nil {
			a.Problem = err.Error()
		} else {
			a.Message = &m
		}
	}
	i, resp := s.record(a)
	select {
	case <-time.After(resp.Delay):
	case <-r.Context().Done():
		return
	case <-s.closed:
		return
	}
	if resp.Code == 0 {
		resp.Code = http.StatusOK
	}
	for k, v := range resp.Header {
		w.Header()[k] = v
	}
	s.mu.Lock()
	s.arrivals[i].Code = resp.Code
	s.mu.Unlock()
	w.WriteHeader(resp.Code)
}

// record keeps a request and decides its answer.
func (s *Sink) record(a Arrival) (int, SinkResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.arrivals = append(s.arrivals, a)
	if s.respond == nil {
		return len(s.arrivals) - 1, SinkResponse{}
	}
	return len(s.arrivals) - 1, s.respond(len(s.arrivals), a.Message)
}

// Arrivals are all requests so far, in the order in which they came.
func (s *Sink) Arrivals() []Arrival {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.arrivals)
}

// Accepted are the requests that were answered with 2xx.
func (s *Sink) Accepted() []Arrival {
	return slices.DeleteFunc(s.Arrivals(), func(a Arrival) bool { return !a.Accepted() })
}

// Await waits until the sink has accepted n notifications.
func (s *Sink) Await(n int, timeout time.Duration) bool {
	return Eventually(timeout, 20*time.Millisecond, func() bool { return len(s.Accepted()) >= n })
}
