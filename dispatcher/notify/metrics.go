package notify

import (
	"slices"
	"time"

	upstream "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/dispatcher/notify/catalog"
)

// Metrics are the notification metrics, most of them Alertmanager's. A nil *Metrics records
// nothing. It is safe for concurrent use.
type Metrics struct {
	perReceiver    bool
	notifications  *prometheus.CounterVec
	failed         *prometheus.CounterVec
	requests       *prometheus.CounterVec
	requestsFailed *prometheus.CounterVec
	latency        *prometheus.HistogramVec
	forwarded      *prometheus.GaugeVec
	// prepared has the series that the last call of Prepare created.
	prepared map[seriesKey]bool
}

// MetricsOptions configures NewMetrics.
type MetricsOptions struct {
	// Registerer registers the metrics. It may be nil.
	Registerer prometheus.Registerer
	// ReceiverNames adds the label receiver_name, like Alertmanager's feature flag
	// receiver-name-in-metrics.
	ReceiverNames bool
}

// failureReasons returns the values of the reason label, in Alertmanager's order.
func failureReasons() []string {
	var out []string
	for _, r := range []upstream.Reason{
		upstream.DefaultReason, upstream.ClientErrorReason, upstream.ServerErrorReason, upstream.ContextCanceledReason,
		upstream.ContextDeadlineExceededReason, upstream.AuthErrorReason, upstream.RateLimitedReason,
		upstream.TemplateErrorReason, upstream.FileReadErrorReason, upstream.ConfigErrorReason,
		upstream.EncodingErrorReason, upstream.RequestErrorReason, upstream.MissingContextReason,
	} {
		out = append(out, r.String())
	}
	return out
}

// NewMetrics creates and registers the metrics. It panics if they are already registered.
func NewMetrics(o MetricsOptions) *Metrics {
	names := []string{"integration"}
	if o.ReceiverNames {
		names = append(names, "receiver_name")
	}
	factory := promauto.With(o.Registerer)
	counter := func(name, help string, extraLabels ...string) *prometheus.CounterVec {
		return factory.NewCounterVec(prometheus.CounterOpts{Namespace: "alertmanager", Name: name, Help: help}, slices.Concat(names, extraLabels))
	}
	m := &Metrics{
		perReceiver:   o.ReceiverNames,
		notifications: counter("notifications_total", "Notifications that were delivered or have failed."),
		failed: counter("notifications_failed_total",
			"Notifications that were rejected, or kept failing for a group_interval.", "reason"),
		requests:       counter("notification_requests_total", "Attempts to send a notification."),
		requestsFailed: counter("notification_requests_failed_total", "Failed attempts to send a notification."),
		latency: factory.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "alertmanager", Name: "notification_latency_seconds", Help: "Duration of attempts to send a notification.",
			Buckets:                     []float64{1, 5, 10, 15, 20},
			NativeHistogramBucketFactor: 1.1, NativeHistogramMaxBucketNumber: 100, NativeHistogramMinResetDuration: time.Hour,
		}, names),
		forwarded: factory.NewGaugeVec(prometheus.GaugeOpts{
			Name: "tocsin_forward_last_success_timestamp_seconds", Help: "When this node last forwarded alerts to the receiver's cluster.",
		}, []string{"receiver"}),
	}
	if !o.ReceiverNames {
		for _, t := range catalog.Names() {
			m.prepare(t)
		}
	}
	return m
}

// Prepare creates the series for the given receivers, so that they start at 0, and deletes the
// series of integrations that no longer exist. Other series keep their values. It has an effect
// only with ReceiverNames; otherwise NewMetrics has already created all series. Calls must not
// overlap.
func (m *Metrics) Prepare(receivers []*Receiver) {
	if m == nil || !m.perReceiver {
		return
	}
	current := make(map[seriesKey]bool)
	for _, r := range receivers {
		for _, i := range r.Integrations {
			current[seriesKey{i.Name(), r.Name}] = true
			m.prepare(i.Name(), r.Name)
		}
	}
	for key := range m.prepared {
		if current[key] {
			continue
		}
		labels := prometheus.Labels{"integration": key.integration, "receiver_name": key.receiver}
		for _, v := range []*prometheus.CounterVec{m.notifications, m.failed, m.requests, m.requestsFailed} {
			v.DeletePartialMatch(labels)
		}
		m.latency.DeletePartialMatch(labels)
	}
	m.prepared = current
}

// seriesKey has the label values of one integration type of one receiver.
type seriesKey struct{ integration, receiver string }

func (m *Metrics) prepare(values ...string) {
	m.notifications.WithLabelValues(values...)
	m.requests.WithLabelValues(values...)
	m.requestsFailed.WithLabelValues(values...)
	m.latency.WithLabelValues(values...)
	for _, reason := range failureReasons() {
		m.failed.WithLabelValues(append(values[:len(values):len(values)], reason)...)
	}
}

// CountNotification counts a notification that was delivered or has failed.
func (m *Metrics) CountNotification(i *Integration) {
	if m != nil {
		m.notifications.WithLabelValues(m.values(i)...).Inc()
	}
}

// CountFailure counts a failed notification. The reason comes from Result.Reason.
func (m *Metrics) CountFailure(i *Integration, reason string) {
	if m != nil {
		m.failed.WithLabelValues(append(m.values(i), reason)...).Inc()
	}
}

// observeAttempt records one attempt.
func (m *Metrics) observeAttempt(i *Integration, took time.Duration, err error) {
	if m == nil {
		return
	}
	values := m.values(i)
	m.latency.WithLabelValues(values...).Observe(took.Seconds())
	m.requests.WithLabelValues(values...).Inc()
	if err != nil {
		m.requestsFailed.WithLabelValues(values...).Inc()
	}
}

func (m *Metrics) values(i *Integration) []string {
	if m.perReceiver {
		return []string{i.Name(), i.receiver}
	}
	return []string{i.Name()}
}

func (m *Metrics) observeForward(i *Integration) {
	if m != nil {
		m.forwarded.WithLabelValues(i.receiver).SetToCurrentTime()
	}
}
