package dispatcher

import (
	"time"

	"tocsin/dispatcher/due"
	"tocsin/dispatcher/telemetry/tracing"
)

// traceTick records the span of a tick, and returns it as the parent for deliveries, or nil if tracing is off.
func (g *group) traceTick(began time.Time, alerts int) *tracing.Span {
	s := tracing.StartAt(began, tracing.SpanFlushGroup)
	if s.IsRecording() {
		s.SetString(tracing.AttrGroupKey, g.key)
		s.SetString(tracing.AttrReceiver, g.route.Receiver)
		s.SetInt(tracing.AttrAlerts, alerts)
	}
	s.End()
	return s
}

// reportFlush calls Options.OnFlush.
func (g *group) reportFlush(v *view) {
	if g.opts.OnFlush == nil {
		return
	}
	alerts := make([]FlushedAlert, len(v.alerts))
	for i, s := range v.alerts {
		alerts[i] = FlushedAlert{Alert: s.alert, Resolved: s.resolved, Muted: s.muted != due.NotMuted}
	}
	g.opts.OnFlush(alerts)
}

// startSpan starts the span of one attempt to claim and send, as a child of the span of v's tick.
func (r *recipient) startSpan(v *view) *tracing.Span {
	s := tracing.Start(v.span, tracing.SpanDeliver)
	if s.IsRecording() {
		s.SetString(tracing.AttrGroupKey, r.group.key)
		s.SetString(tracing.AttrReceiver, r.key.Receiver)
		s.SetString(tracing.AttrIntegration, r.key.Integration)
	}
	return s
}
