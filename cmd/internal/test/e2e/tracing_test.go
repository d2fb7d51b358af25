//go:build system

package e2e_test

import (
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"tocsin/cmd/internal/test/testkit"
)

// spanCollector receives OpenTelemetry spans over HTTP. It is safe for concurrent use.
type spanCollector struct {
	mu   sync.Mutex
	list []*otlp.Span
}

// ServeHTTP handles an export request.
func (s *spanCollector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var export collector.ExportTraceServiceRequest
	if err == nil {
		err = proto.Unmarshal(body, &export)
	}
	if err != nil || r.URL.Path != "/v1/traces" {
		http.Error(w, fmt.Sprint(err, r.URL), http.StatusBadRequest)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, rs := range export.GetResourceSpans() {
		for _, ss := range rs.GetScopeSpans() {
			s.list = append(s.list, ss.GetSpans()...)
		}
	}
}

// find returns the first span with the given name and attribute, or nil.
func (s *spanCollector) find(name, attribute, value string) *otlp.Span {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, span := range s.list {
		if span.GetName() == name && (attribute == "" || attributes(span)[attribute] == value) {
			return span
		}
	}
	return nil
}

// byID returns the span with the given ID, or nil.
func (s *spanCollector) byID(id []byte) *otlp.Span {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, span := range s.list {
		if string(span.GetSpanId()) == string(id) {
			return span
		}
	}
	return nil
}

// isWithin reports whether the span with the given id is the span ancestor or a descendant of it.
func (s *spanCollector) isWithin(id, ancestor []byte) bool {
	for len(id) > 0 && string(id) != string(ancestor) {
		id = s.byID(id).GetParentSpanId()
	}
	return len(id) > 0
}

func attributes(span *otlp.Span) map[string]string {
	out := map[string]string{}
	for _, a := range span.GetAttributes() {
		v := a.GetValue()
		if text := v.GetStringValue(); text != "" {
			out[a.GetKey()] = text
		} else {
			out[a.GetKey()] = strings.TrimSpace(fmt.Sprint(v.GetIntValue(), v.GetBoolValue()))
		}
	}
	return out
}

// TestTracing checks that a POST of alerts continues the client's trace, and that a flush is traced
// through to the receiver's request. Without the tracing section, nothing is traced.
func TestTracing(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "these spans")
	spans := &spanCollector{}
	srv := httptest.NewServer(spans)
	t.Cleanup(srv.Close)
	hook := testkit.NewSink(t, "hook")
	plain := "route: { receiver: hook, group_by: [alertname], group_wait: 0s }\nreceivers: [{ name: hook, webhook_configs: [{ url: '" + hook.URL + "' }] }]\n"
	n := testkit.StartNode(t, testkit.NodeOptions{Config: plain})

	n.PostAlerts(testkit.APIAlert{Labels: map[string]string{"alertname": "before"}})
	if !testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return len(hook.Arrivals()) > 0 }) {
		t.Fatal("no notification was sent before tracing was enabled")
	}
	n.WriteConfig(t, plain+"tracing: { client_type: http, endpoint: '"+strings.TrimPrefix(srv.URL, "http://")+"', insecure: true, sampling_fraction: 1.0 }\n")
	if !n.Reload(t) {
		t.Fatal("the configuration with tracing is not loaded")
	}
	const trace, parent = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
	r := n.Do(http.MethodPost, "/api/v2/alerts", `[{"labels":{"alertname":"after"}}]`, http.Header{"Traceparent": {"00-" + trace + "-" + parent + "-01"}})
	if r.Code != 200 {
		t.Fatal(r)
	}
	var sent *testkit.Arrival
	testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool {
		for _, a := range hook.Arrivals() {
			if a.Message != nil && a.Message.GroupLabels["alertname"] == "after" {
				sent = &a
			}
		}
		return sent != nil
	})
	if sent == nil {
		t.Fatal("no notification was sent")
	}
	id := sent.Header.Get("Idempotency-Key")
	// A span is exported when it ends, and the send's ancestors end after it.
	var post, send, deliver, flush *otlp.Span
	if !testkit.Eventually(15*time.Second, 100*time.Millisecond, func() bool {
		post, send = spans.find("post alerts", "", ""), spans.find("send", "tocsin.delivery_id", id)
		deliver = spans.byID(send.GetParentSpanId())
		flush = spans.byID(deliver.GetParentSpanId())
		return post != nil && flush != nil
	}) {
		t.Fatalf("missing spans for delivery %s: post = %v, send = %v, deliver = %v, flush = %v", id, post, send, deliver, flush)
	}

	if hex.EncodeToString(post.GetTraceId()) != trace || hex.EncodeToString(post.GetParentSpanId()) != parent || attributes(post)["tocsin.alerts"] != "1 false" {
		t.Errorf("span of the POST = %v, want the client's trace and parent, and one alert", post)
	}
	if deliver.GetName() != "deliver" || flush.GetName() != "flush group" || attributes(flush)["tocsin.group_key"] != `{}:{alertname="after"}` {
		t.Errorf("parent of the send span = %v and grandparent = %v, want deliver and flush group", deliver, flush)
	}
	if claim := spans.find("claim", "tocsin.granted", "0 true"); claim == nil {
		t.Error("there is no span of a granted claim")
	}
	traceparent := strings.Split(sent.Header.Get("Traceparent"), "-")
	if len(traceparent) != 4 || traceparent[1] != hex.EncodeToString(send.GetTraceId()) {
		t.Fatalf("the receiver got the trace %q, want the send span's trace %x", traceparent, send.GetTraceId())
	}
	spanID, err := hex.DecodeString(traceparent[2])
	if err != nil || !testkit.Eventually(7*time.Second, 100*time.Millisecond, func() bool { return spans.isWithin(spanID, send.GetSpanId()) }) {
		t.Errorf("the receiver got the span %q, want the send span or a descendant", traceparent[2])
	}
	if first := hook.Arrivals()[0].Header.Get("Idempotency-Key"); spans.find("send", "tocsin.delivery_id", first) != nil {
		t.Error("a send was traced before tracing was enabled")
	}

	n.WriteConfig(t, plain)
	if !n.Reload(t) {
		t.Fatal("the configuration without tracing is not loaded")
	}
	spans.mu.Lock()
	count := len(spans.list)
	spans.mu.Unlock()
	n.PostAlerts(testkit.APIAlert{Labels: map[string]string{"alertname": "off"}})
	if !testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return len(hook.Arrivals()) >= 3 }) {
		t.Fatal("no notification was sent without tracing")
	}
	time.Sleep(6 * time.Second) // spans are exported every 5 s
	spans.mu.Lock()
	defer spans.mu.Unlock()
	if len(spans.list) > count {
		t.Errorf("%d spans came after tracing was switched off", len(spans.list)-count)
	}
}
