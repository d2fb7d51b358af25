package alertlog

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	failed prometheus.Counter
}

func newMetrics(s *Saver, reg prometheus.Registerer) metrics {
	m := metrics{
		failed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alert_saves_failed_total", Help: "Total number of failed writes of alerts to disk. Failed writes are retried.",
		}),
	}
	if reg != nil {
		reg.MustRegister(m.failed, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "tocsin_alerts_unsaved", Help: "Number of alerts waiting to be written to disk.",
		}, func() float64 { return float64(s.pending()) }))
	}
	return m
}
