package testkit

import (
	"encoding/json"
	"fmt"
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

// Sink is a webhook receiver that records its requests. It is safe for concurrent use.
type Sink struct {
	Name string
	// URL is the webhook URL.
	URL string

	mu       sync.Mutex
	arrivals []Arrival
	respond  func(attempt int, m *Message) SinkResponse
	closed   chan struct{} // closed by Close
	srv      *httptest.Server
}

// SinkResponse describes how a sink responds to a request.
type SinkResponse struct {
	// Code is the status code. The default is 200.
	Code int
	// Delay is how long the sink waits before it responds.
	Delay  time.Duration
	Header http.Header
}

// Arrival is a request that a sink received.
type Arrival struct {
	At     time.Time
	Header http.Header
	// Message is the decoded body. If the request is invalid, Message is nil and Problem gives the
	// reason.
	Message *Message
	Problem string
	// Code is the status of the response, or 0 if the sender disconnected before the sink
	// responded.
	Code int
}

// Accepted reports whether the sink responded with 2xx.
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

// Close stops the sink. Pending requests get no response.
func (s *Sink) Close() {
	close(s.closed)
	s.srv.CloseClientConnections()
	s.srv.Close()
}

// DisableKeepAlives forces a new connection for every request.
func (s *Sink) DisableKeepAlives() { s.srv.Config.SetKeepAlivesEnabled(false) }

// Respond sets the function that chooses the response to later requests. The function's first
// argument is the number of the request, counting all of the sink's requests from 1.
func (s *Sink) Respond(f func(attempt int, m *Message) SinkResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.respond = f
}

// RespondWith sets the status code for later requests. 0 restores the default.
func (s *Sink) RespondWith(code int) {
	s.Respond(func(int, *Message) SinkResponse { return SinkResponse{Code: code} })
}

// ServeHTTP records a notification and responds to it.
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

// record stores a request, and returns its index and the response to send.
func (s *Sink) record(a Arrival) (int, SinkResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.arrivals = append(s.arrivals, a)
	if s.respond == nil {
		return len(s.arrivals) - 1, SinkResponse{}
	}
	return len(s.arrivals) - 1, s.respond(len(s.arrivals), a.Message)
}

// Arrivals returns all requests so far, in order of arrival.
func (s *Sink) Arrivals() []Arrival {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.arrivals)
}

// Accepted returns the requests that got a 2xx response.
func (s *Sink) Accepted() []Arrival {
	return slices.DeleteFunc(s.Arrivals(), func(a Arrival) bool { return !a.Accepted() })
}

// Await waits until the sink has accepted n notifications.
func (s *Sink) Await(n int, timeout time.Duration) bool {
	return Eventually(timeout, 20*time.Millisecond, func() bool { return len(s.Accepted()) >= n })
}

// String summarizes the message.
func (m *Message) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s to %s, group %s:", m.Status, m.Receiver, m.GroupKey)
	for _, a := range m.Alerts {
		fmt.Fprintf(&b, " %s%s", a.Status, labelString(a.Labels))
	}
	return b.String()
}
