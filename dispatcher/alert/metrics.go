package alert

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics are the store's metrics.
type metrics struct {
	limited  *prometheus.CounterVec
	collided prometheus.Counter
	byName   bool
}

func newMetrics(opts Options) *metrics {
	var names []string
	if opts.NamesInMetrics {
		names = []string{"alertname"}
	}
	factory := promauto.With(opts.Registerer)
	factory.NewGauge(prometheus.GaugeOpts{
		Name: "alertmanager_alerts_per_alert_limit",
		Help: "Maximum number of firing alerts per alertname, or 0 if unlimited.",
	}).Set(float64(opts.PerAlertnameLimit))
	m := &metrics{
		byName: opts.NamesInMetrics,
		limited: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "alertmanager_alerts_limited_total",
			Help: "Alerts that were dropped because their alertname was at its limit.",
		}, names),
		collided: factory.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alerts_collided_total",
			Help: "Alerts that were dropped because their labels have the same hash as another alert.",
		}),
	}
	if !m.byName {
		m.limited.WithLabelValues()
	}
	return m
}

func (m *metrics) countLimited(a *Alert) {
	if m.byName {
		m.limited.WithLabelValues(strings.Clone(a.Name())).Inc()
		return
	}
	m.limited.WithLabelValues().Inc()
}

func (m *metrics) countCollided(res PutResult) {
	if res.Collided > 0 {
		m.collided.Add(float64(res.Collided))
	}
}
