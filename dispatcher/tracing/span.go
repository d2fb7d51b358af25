package tracing

import (
	"context"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	upstream "github.com/prometheus/alertmanager/tracing"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	tracesdk "go.opentelemetry.io/otel/sdk/trace"
	oteltrace "go.opentelemetry.io/otel/trace"
)

// The names of the spans.
const (
	SpanPostAlerts = "post alerts"
	SpanFlushGroup = "flush group"
	SpanDeliver    = "deliver"
	SpanClaim      = "claim"
	SpanSend       = "send"
)

// The names of the attributes.
const (
	AttrAlerts      = "tocsin.alerts"
	AttrInvalid     = "tocsin.alerts.invalid"
	AttrGroupKey    = "tocsin.group_key"
	AttrReceiver    = "tocsin.receiver"
	AttrIntegration = "tocsin.integration"
	AttrDeliveryID  = "tocsin.delivery_id"
	AttrReason      = "tocsin.reason"
	AttrDegraded    = "tocsin.degraded"
	AttrGranted     = "tocsin.granted"
	AttrTries       = "tocsin.tries"
)

// tracer makes spans once an Exporter has been given somewhere to send them.
var tracer = upstream.NewTracer("tocsin")

// Span is a piece of work that takes time; nil while nothing is traced. It
// belongs to one goroutine, its children to any.
type Span struct {
	span oteltrace.Span
	ctx  context.Context
}

// Start begins a span below parent, which may have ended, or a trace of its own if
// parent is nil.
func Start(parent *Span, name string) *Span {
	ctx := context.Background()
	if parent != nil {
		ctx = parent.ctx
	}
	return startSpan(ctx, name)
}

// StartAt begins a trace with a span that began earlier.
func StartAt(began time.Time, name string) *Span {
	if !Enabled() {
		return nil
	}
	return startSpan(context.Background(), name, oteltrace.WithTimestamp(began))
}

// StartFromRequest begins a span below the one that a request's headers name, if they do.
func StartFromRequest(r *http.Request, name string) *Span {
	ctx := r.Context()
	if Enabled() && r.Header.Get("Traceparent") != "" {
		ctx = otel.GetTextMapPropagator().Extract(ctx, propagation.HeaderCarrier(r.Header))
	}
	return startSpan(ctx, name)
}

// Enabled reports whether there is somewhere to send spans: then the provider is
// ours. The tracer alone would allocate to say no.
func Enabled() bool {
	_, ok := otel.GetTracerProvider().(provider)
	return ok
}

func startSpan(ctx context.Context, name string, opts ...oteltrace.SpanStartOption) *Span {
	if !Enabled() {
		return nil
	}
	ctx, span := tracer.Start(ctx, name, opts...)
	if !span.SpanContext().IsValid() {
		return nil
	}
	return &Span{span, ctx}
}

// IsRecording reports whether attributes are worth working out.
func (s *Span) IsRecording() bool { return s != nil && s.span.IsRecording() }

// SetString, Number and Flag set attributes.
func (s *Span) SetString(name, value string) {
	if s.IsRecording() {
		s.span.SetAttributes(attribute.String(name, value))
	}
}

// SetInt sets a number.
func (s *Span) SetInt(name string, value int) {
	if s.IsRecording() {
		s.span.SetAttributes(attribute.Int(name, value))
	}
}

// SetBool sets a truth.
func (s *Span) SetBool(name string, value bool) {
	if s.IsRecording() {
		s.span.SetAttributes(attribute.Bool(name, value))
	}
}

// SetError marks the span as failed. The text must not hold a secret.
func (s *Span) SetError(text string) {
	if !s.IsRecording() {
		return
	}
	if d, ok := s.span.(discreetSpan); ok { // always
		d.Span.SetStatus(codes.Error, text)
	}
}

// End ends it. A span may have children after its end.
func (s *Span) End() {
	if s != nil {
		s.span.End()
	}
}

// Context is ctx with the span: Alertmanager's HTTP clients make a child of it and
// name that to the receiver.
func (s *Span) Context(ctx context.Context) context.Context {
	if s == nil {
		return ctx
	}
	return oteltrace.ContextWithSpan(ctx, s.span)
}

// Redact is a provider of spans that hold no secret. Alertmanager's HTTP clients make
// spans, too, with the addresses that they ask, the headers that they send and what is
// wrong with an answer.
func Redact(p oteltrace.TracerProvider) oteltrace.TracerProvider { return provider{p} }

type provider struct{ oteltrace.TracerProvider }

// Tracer implements oteltrace.TracerProvider.
func (p provider) Tracer(name string, opts ...oteltrace.TracerOption) oteltrace.Tracer {
	return discreetTracer{p.TracerProvider.Tracer(name, opts...), p}
}

type discreetTracer struct {
	oteltrace.Tracer
	from provider
}

// Start implements oteltrace.Tracer.
func (t discreetTracer) Start(ctx context.Context, name string, opts ...oteltrace.SpanStartOption) (context.Context, oteltrace.Span) {
	ctx, span := t.Tracer.Start(ctx, name, opts...)
	s := discreetSpan{span, t.from}
	return oteltrace.ContextWithSpan(ctx, s), s
}

type discreetSpan struct {
	oteltrace.Span
	from provider
}

// open begin the names of attributes that may be exported.
var open = []string{
	"tocsin.", "error.type", "http.conn.", "http.dns.", "http.local", "http.remote", "http.request.method",
	"http.response.status_code", "network.", "server.",
}

// SetAttributes implements oteltrace.Span.
func (s discreetSpan) SetAttributes(all ...attribute.KeyValue) {
	s.Span.SetAttributes(slices.DeleteFunc(slices.Clone(all), func(a attribute.KeyValue) bool {
		return !slices.ContainsFunc(open, func(start string) bool { return strings.HasPrefix(string(a.Key), start) })
	})...)
}

// SetStatus implements oteltrace.Span. Span.Failed says why.
func (s discreetSpan) SetStatus(code codes.Code, _ string) { s.Span.SetStatus(code, "") }

// AddEvent implements oteltrace.Span.
func (s discreetSpan) AddEvent(name string, _ ...oteltrace.EventOption) { s.Span.AddEvent(name) }

// RecordError implements oteltrace.Span.
func (s discreetSpan) RecordError(error, ...oteltrace.EventOption) {}

// TracerProvider implements oteltrace.Span.
func (s discreetSpan) TracerProvider() oteltrace.TracerProvider { return s.from }

// Exporter sends the process's spans to where the configuration says. There is one
// in a process.
type Exporter struct {
	upstream *upstream.Manager
	folder   string
}

// NewExporter makes an exporter that sends nothing yet. Relative paths of
// certificates start from folder.
func NewExporter(logger *slog.Logger, folder string) *Exporter {
	return &Exporter{upstream.NewManager(logger), folder}
}

// Run returns after Stop.
func (x *Exporter) Run() { x.upstream.Run() }

// Stop exports what there is, for at most five seconds, and ends Run. It must be
// called once.
func (x *Exporter) Stop() { x.upstream.Stop() }

// Apply follows the key tracing of a configuration. With an error all stays as it
// was.
func (x *Exporter) Apply(c upstream.TracingConfig) error {
	if c.TLSConfig != nil {
		own := *c.TLSConfig
		for _, file := range []*string{&own.CAFile, &own.CertFile, &own.KeyFile} {
			if *file != "" && !filepath.IsAbs(*file) {
				*file = filepath.Join(x.folder, *file)
			}
		}
		c.TLSConfig = &own
	}
	if err := x.upstream.ApplyConfig(c); err != nil {
		return err
	}
	if p, ok := otel.GetTracerProvider().(*tracesdk.TracerProvider); ok { // a new one
		otel.SetTracerProvider(Redact(p))
	}
	return nil
}
