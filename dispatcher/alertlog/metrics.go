package alertlog

import "github.com/prometheus/client_golang/prometheus"

// saverMetrics say how the saving of alerts goes.
type saverMetrics struct {
	loaded, last  prometheus.Gauge
	saved, failed prometheus.Counter
}

func newSaverMetrics(s *Saver, reg prometheus.Registerer) saverMetrics {
	m := saverMetrics{
		loaded: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "tocsin_saved_alerts_loaded", Help: "Alerts that were loaded from their file at the start.",
		}),
		last: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "tocsin_alerts_last_saved_timestamp_seconds", Help: "When alerts were last written to their file.",
		}),
		saved: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alerts_saved_total", Help: "Records of alerts that were written to their file or dropped from it.",
		}),
		failed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alert_saves_failed_total", Help: "Writes of alerts to their file that failed; they are tried again.",
		}),
	}
	if reg != nil {
		reg.MustRegister(m.loaded, m.last, m.saved, m.failed, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "tocsin_alerts_unsaved", Help: "Alerts that wait to be written to their file.",
		}, func() float64 { return float64(s.pending()) }))
	}
	return m
}
