package snapshot

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	lastSuccess, lastSize prometheus.Gauge
	failures              prometheus.Counter
}

func newMetrics(r prometheus.Registerer) metrics {
	f := promauto.With(r)
	return metrics{
		lastSuccess: f.NewGauge(prometheus.GaugeOpts{
			Name: "tocsin_backup_last_success_timestamp_seconds",
			Help: "Timestamp of this node's last scheduled backup, or 0 if there is none or no schedule.",
		}),
		lastSize: f.NewGauge(prometheus.GaugeOpts{
			Name: "tocsin_backup_last_size_bytes",
			Help: "Size of this node's last scheduled backup.",
		}),
		failures: f.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_backup_failures_total",
			Help: "Total number of scheduled backups that failed on this node.",
		}),
	}
}
