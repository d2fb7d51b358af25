package partner

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// RegisterMetrics registers the metrics of l with r, which may be nil.
func (l *Link) RegisterMetrics(r prometheus.Registerer) {
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "tocsin_partner_last_contact_seconds", Help: "How long ago this node last reached the partner cluster; 0 without a partner.",
	}, func() float64 {
		if last, _ := l.LastContact(); !last.IsZero() {
			return time.Since(last).Seconds()
		}
		return 0
	})
}
