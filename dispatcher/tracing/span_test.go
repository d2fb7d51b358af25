package tracing_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"tocsin/dispatcher/tracing"
)

// work is what a delivery does with spans.
func work(r *http.Request) context.Context {
	post := tracing.StartSpanOf(r, tracing.SpanPostAlerts)
	post.Number(tracing.AttrAlerts, 3)
	post.End()
	act := tracing.StartSpan(nil, tracing.SpanDeliver)
	send := tracing.StartSpan(act, tracing.SpanSend)
	if send.On() {
		send.Text(tracing.AttrDeliveryID, r.URL.String())
	}
	send.Flag(tracing.AttrDegraded, true)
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
		s := tracing.StartSpan(nil, tracing.SpanDeliver)
		s.Text(tracing.AttrReason, "x")
		s.End()
	}
}
