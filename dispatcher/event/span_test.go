package event_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"tocsin/dispatcher/event"
)

// work is what a delivery does with spans.
func work(r *http.Request) context.Context {
	post := event.StartSpanOf(r, event.SpanPostAlerts)
	post.Number(event.AttrAlerts, 3)
	post.End()
	act := event.StartSpan(nil, event.SpanDeliver)
	send := event.StartSpan(act, event.SpanSend)
	if send.On() {
		send.Text(event.AttrDeliveryID, r.URL.String())
	}
	send.Flag(event.AttrDegraded, true)
	send.Failed("no")
	send.End()
	act.End()
	return send.With(r.Context())
}

// TestOff: while nothing is traced spans cost nothing.
func TestOff(t *testing.T) {
	r := httptest.NewRequest(http.MethodPost, "/api/v2/alerts", nil)
	if n := testing.AllocsPerRun(100, func() { work(r) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
	if work(r) != r.Context() {
		t.Error("a context has a span although nothing is traced")
	}
}

func BenchmarkOff(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		s := event.StartSpan(nil, event.SpanDeliver)
		s.Text(event.AttrReason, "x")
		s.End()
	}
}
