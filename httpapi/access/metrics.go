package access

import "github.com/prometheus/client_golang/prometheus"

// expiryCollector exports the expiry time of each token that has one. The limit on the number of
// records also limits the number of series.
type expiryCollector struct{ store *Store }

var expiryDesc = prometheus.NewDesc(
	"tocsin_api_token_expiry_timestamp_seconds",
	"Expiry time of an API token, in seconds since the Unix epoch.",
	[]string{"name", "role"}, nil,
)

// Describe implements prometheus.Collector.
func (e expiryCollector) Describe(ch chan<- *prometheus.Desc) { ch <- expiryDesc }

// Collect implements prometheus.Collector.
func (e expiryCollector) Collect(ch chan<- prometheus.Metric) {
	for _, t := range e.store.Tokens() {
		if t.Expires != 0 {
			ch <- prometheus.MustNewConstMetric(expiryDesc, prometheus.GaugeValue, float64(t.Expires)/1000, t.Name, t.Role.String())
		}
	}
}
