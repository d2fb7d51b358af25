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

// Span names.
const (
	SpanPostAlerts = "post alerts"
	SpanFlushGroup = "flush group"
	SpanDeliver    = "deliver"
	SpanClaim      = "claim"
	SpanSend       = "send"
)

// Attribute names.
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

// tracer creates spans once an Exporter has an endpoint.
var tracer = upstream.NewTracer("tocsin")

// Span is a traced operation. It is nil while tracing is off, and the methods of a nil Span do
// nothing. A Span must be used by one goroutine, but any goroutine may start its children.
type Span struct {
	span oteltrace.Span
	ctx  context.Context
}

// Start starts a child of parent, which may have ended, or a new trace if parent is nil.
func Start(parent *Span, name string) *Span {
	ctx := context.Background()
	if parent != nil {
		ctx = parent.ctx
	}
	return startSpan(ctx, name)
}

// StartAt starts a new trace whose root span began at the given time.
func StartAt(began time.Time, name string) *Span {
	if !Enabled() {
		return nil
	}
	return startSpan(context.Background(), name, oteltrace.WithTimestamp(began))
}

// StartFromRequest starts a span for r, as a child of the span in its Traceparent header, if any.
func StartFromRequest(r *http.Request, name string) *Span {
	ctx := r.Context()
	if Enabled() && r.Header.Get("Traceparent") != "" {
		ctx = otel.GetTextMapPropagator().Extract(ctx, propagation.HeaderCarrier(r.Header))
	}
	return startSpan(ctx, name)
}

// Enabled reports whether tracing is on, which is the case once Exporter.Apply has installed the
// redacting provider. Unlike the tracer, it does not allocate when tracing is off.
func Enabled() bool {
	_, ok := otel.GetTracerProvider().(redactingProvider)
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

// IsRecording reports whether the span records attributes, so that they are worth computing.
func (s *Span) IsRecording() bool { return s != nil && s.span.IsRecording() }

// SetString sets a string attribute.
func (s *Span) SetString(name, value string) {
	if s.IsRecording() {
		s.span.SetAttributes(attribute.String(name, value))
	}
}

// SetInt sets an integer attribute.
func (s *Span) SetInt(name string, value int) {
	if s.IsRecording() {
		s.span.SetAttributes(attribute.Int(name, value))
	}
}

// SetBool sets a boolean attribute.
func (s *Span) SetBool(name string, value bool) {
	if s.IsRecording() {
		s.span.SetAttributes(attribute.Bool(name, value))
	}
}

// SetError marks the span as failed. text is exported as is, and must not contain a secret.
func (s *Span) SetError(text string) {
	if !s.IsRecording() {
		return
	}
	if d, ok := s.span.(redactingSpan); ok { // always true
		d.Span.SetStatus(codes.Error, text)
	}
}

// End ends the span. It can still get children afterwards.
func (s *Span) End() {
	if s != nil {
		s.span.End()
	}
}

// Context returns ctx with the span attached. Alertmanager's HTTP clients start a child of it, and
// propagate that to the receiver.
func (s *Span) Context(ctx context.Context) context.Context {
	if s == nil {
		return ctx
	}
	return oteltrace.ContextWithSpan(ctx, s.span)
}

// Redact wraps p so that its spans contain no secrets. Alertmanager's HTTP clients create spans
// too, and would record URLs, headers and error texts in them.
func Redact(p oteltrace.TracerProvider) oteltrace.TracerProvider { return redactingProvider{p} }

type redactingProvider struct{ oteltrace.TracerProvider }

// Tracer implements oteltrace.TracerProvider.
func (p redactingProvider) Tracer(name string, opts ...oteltrace.TracerOption) oteltrace.Tracer {
	return redactingTracer{p.TracerProvider.Tracer(name, opts...), p}
}

type redactingTracer struct {
	oteltrace.Tracer
	provider redactingProvider
}

// Start implements oteltrace.Tracer.
func (t redactingTracer) Start(ctx context.Context, name string, opts ...oteltrace.SpanStartOption) (context.Context, oteltrace.Span) {
	ctx, span := t.Tracer.Start(ctx, name, opts...)
	s := redactingSpan{span, t.provider}
	return oteltrace.ContextWithSpan(ctx, s), s
}

type redactingSpan struct {
	oteltrace.Span
	provider redactingProvider
}

// allowedPrefixes lists the prefixes of the attributes that may be exported.
var allowedPrefixes = []string{
	"tocsin.", "error.type", "http.conn.", "http.dns.", "http.local", "http.remote", "http.request.method",
	"http.response.status_code", "network.", "server.",
}

// SetAttributes implements oteltrace.Span.
func (s redactingSpan) SetAttributes(all ...attribute.KeyValue) {
	s.Span.SetAttributes(slices.DeleteFunc(slices.Clone(all), func(a attribute.KeyValue) bool {
		return !slices.ContainsFunc(allowedPrefixes, func(start string) bool { return strings.HasPrefix(string(a.Key), start) })
	})...)
}

// SetStatus implements oteltrace.Span. It drops the description; only Span.SetError can set one.
func (s redactingSpan) SetStatus(code codes.Code, _ string) { s.Span.SetStatus(code, "") }

// AddEvent implements oteltrace.Span.
func (s redactingSpan) AddEvent(name string, _ ...oteltrace.EventOption) { s.Span.AddEvent(name) }

// RecordError implements oteltrace.Span.
func (s redactingSpan) RecordError(error, ...oteltrace.EventOption) {}

// TracerProvider implements oteltrace.Span.
func (s redactingSpan) TracerProvider() oteltrace.TracerProvider { return s.provider }

// Exporter sends spans to the configured endpoint. It sets OpenTelemetry's global provider, so a
// process must have only one.
type Exporter struct {
	upstream *upstream.Manager
	dir      string
}

// NewExporter returns an Exporter that sends nothing until Apply. dir is the base directory for
// relative certificate paths.
func NewExporter(logger *slog.Logger, dir string) *Exporter {
	return &Exporter{upstream.NewManager(logger), dir}
}

// Run blocks until Stop is called.
func (x *Exporter) Run() { x.upstream.Run() }

// Stop flushes the pending spans, for at most five seconds, and ends Run. It must be called exactly
// once.
func (x *Exporter) Stop() { x.upstream.Stop() }

// Apply switches to c, the configuration's tracing section. On an error, the previous settings stay
// in effect.
func (x *Exporter) Apply(c upstream.TracingConfig) error {
	if c.TLSConfig != nil {
		own := *c.TLSConfig
		for _, file := range []*string{&own.CAFile, &own.CertFile, &own.KeyFile} {
			if *file != "" && !filepath.IsAbs(*file) {
				*file = filepath.Join(x.dir, *file)
			}
		}
		c.TLSConfig = &own
	}
	if err := x.upstream.ApplyConfig(c); err != nil {
		return err
	}
	if p, ok := otel.GetTracerProvider().(*tracesdk.TracerProvider); ok { // ApplyConfig installed a new provider
		otel.SetTracerProvider(Redact(p))
	}
	return nil
}
