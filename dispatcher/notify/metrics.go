package notify

import (
	"time"

	upstream "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/client_golang/prometheus"
)

// Metrics are Alertmanager's metrics about notifications. A nil *Metrics counts
// nothing. Safe for concurrent use.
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

// MetricsOptions are what NewMetrics needs.
type MetricsOptions struct {
	// Registerer takes the metrics; nil registers them nowhere.
	Registerer prometheus.Registerer
	// ReceiverNames adds the label receiver_name, as Alertmanager's feature
	// receiver-name-in-metrics does.
	ReceiverNames bool
}

// Types are the names of all integrations, ascending.
func Types() []string {
	return []string{
		"discord", "email", "incidentio", "jira", "mattermost", "msteams", "msteamsv2", "opsgenie", "pagerduty",
		"pushover", "rocketchat", "slack", "sns", "telegram", "victorops", "webex", "webhook", "wechat",
	}
}

// Reasons are the reasons for which a notification fails, in Alertmanager's
// words and order.
func Reasons() []string {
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

// NewMetrics makes the metrics and registers them. It panics if they are
// registered already, which is a fault in the wiring.
func NewMetrics(o MetricsOptions) *Metrics {
	names := []string{"integration"}
	if o.ReceiverNames {
		names = append(names, "receiver_name")
	}
	counter := func(name, help string, more ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "alertmanager", Name: name, Help: help}, append(append([]string{}, names...), more...))
		if o.Registerer != nil {
			o.Registerer.MustRegister(c)
		}
		return c
	}
	m := &Metrics{
		perReceiver:    o.ReceiverNames,
		notifications:  counter("notifications_total", "Notifications that were begun."),
		failed:         counter("notifications_failed_total", "Notifications that were given up.", "reason"),
		requests:       counter("notification_requests_total", "Tries to send a notification."),
		requestsFailed: counter("notification_requests_failed_total", "Tries to send a notification that failed."),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "alertmanager", Name: "notification_latency_seconds", Help: "How long tries to send took, in seconds.",
			Buckets:                     []float64{1, 5, 10, 15, 20},
			NativeHistogramBucketFactor: 1.1, NativeHistogramMaxBucketNumber: 100, NativeHistogramMinResetDuration: time.Hour,
		}, names),
		forwarded: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "tocsin_forward_last_success_timestamp_seconds", Help: "When this node last forwarded alerts to the receiver's cluster.",
		}, []string{"receiver"}),
	}
	if o.Registerer != nil {
		o.Registerer.MustRegister(m.latency, m.forwarded)
	}
	if !o.ReceiverNames {
		for _, t := range Types() {
			m.prepare(t)
		}
	}
	return m
}

// Prepare creates the series of these receivers, so that they read 0 before anything is
// sent, and deletes those of integrations that are gone. Other series keep their values.
// Without receiver names all series are there from the start. Calls must not overlap.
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
	for _, reason := range Reasons() {
		m.failed.WithLabelValues(append(values[:len(values):len(values)], reason)...)
	}
}

// CountNotification counts a notification, once for all its tries.
func (m *Metrics) CountNotification(i *Integration) {
	if m != nil {
		m.notifications.WithLabelValues(m.values(i)...).Inc()
	}
}

// CountFailure counts a notification that was given up on this node, for one of
// Reasons.
func (m *Metrics) CountFailure(i *Integration, reason string) {
	if m != nil {
		m.failed.WithLabelValues(append(m.values(i), reason)...).Inc()
	}
}

// tried counts one request.
func (m *Metrics) tried(i *Integration, took time.Duration, err error) {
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

func (m *Metrics) forwardedNow(i *Integration) {
	if m != nil {
		m.forwarded.WithLabelValues(i.receiver).SetToCurrentTime()
	}
}
