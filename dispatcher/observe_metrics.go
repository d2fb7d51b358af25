package dispatcher

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/dispatcher/due"
)

// metrics holds Alertmanager's dispatcher metrics, under their original names, and Tocsin's own.
type metrics struct {
	groups     prometheus.Gauge
	processing prometheus.Summary
	rules      prometheus.Gauge
	suppressed *prometheus.CounterVec

	escalations *prometheus.CounterVec
	looped      prometheus.Counter
	givenUp     prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	factory := promauto.With(reg)
	m := &metrics{
		groups: factory.NewGauge(prometheus.GaugeOpts{
			Name: "alertmanager_dispatcher_aggregation_groups",
			Help: "Number of active aggregation groups",
		}),
		processing: factory.NewSummary(prometheus.SummaryOpts{
			Name: "alertmanager_dispatcher_alert_processing_duration_seconds",
			Help: "Summary of latencies for the processing of alerts.",
		}),
		rules: factory.NewGauge(prometheus.GaugeOpts{
			Name: "alertmanager_inhibition_rules",
			Help: "How many inhibition rules are configured.",
		}),
		suppressed: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "alertmanager_notifications_suppressed_total",
			Help: "The total number of notifications suppressed for being silenced, " +
				"inhibited, outside of active time intervals or within muted time intervals.",
		}, []string{"reason"}),
		escalations: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "tocsin_escalations_total",
			Help: "First notifications of a group that this node sent to an escalation or fallback receiver.",
		}, []string{"receiver"}),
		looped: factory.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_forward_looped_total",
			Help: "Posted alerts that were dropped because this cluster had already forwarded them, or they were forwarded more than five times.",
		}),
		givenUp: factory.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_deliveries_given_up_total",
			Help: "Resolved alerts that this node stopped retrying, counted for each failing integration.",
		}),
	}
	m.initSeries()

	// Dashboards expect these counters, although Tocsin never increments them.
	factory.NewCounter(prometheus.CounterOpts{
		Name: "alertmanager_dispatcher_aggregation_group_limit_reached_total",
		Help: "Number of times when dispatcher failed to create new aggregation group due to limit.",
	})
	factory.NewCounter(prometheus.CounterOpts{
		Name: "alertmanager_dispatcher_aggregation_group_creation_retries_total",
		Help: "Number of retries while creating aggregation groups under contention.",
	})
	factory.NewCounter(prometheus.CounterOpts{
		Name: "alertmanager_dispatcher_aggregation_group_creation_given_up_total",
		Help: "Number of alerts dropped because aggregation group creation was given up.",
	})
	return m
}

// initSeries creates the series that alerting rules and dashboards expect, with the value 0.
func (m *metrics) initSeries() {
	for r := due.Inhibited; r <= due.Silenced; r++ {
		m.suppressed.WithLabelValues(r.String())
	}
}

// countSuppressed counts the muted alerts of a tick.
func (m *metrics) countSuppressed(alerts []viewedAlert) {
	var counts [due.Silenced + 1]int
	for i := range alerts {
		counts[alerts[i].muted]++
	}
	for reason, n := range counts {
		if n > 0 && due.MuteReason(reason) != due.NotMuted {
			m.suppressed.WithLabelValues(due.MuteReason(reason).String()).Add(float64(n))
		}
	}
}
