package enroll

import "github.com/prometheus/client_golang/prometheus"

// trustMetrics reports when the operator's certificate expires, and how many connections were refused.
type trustMetrics struct {
	manager *Manager
	expiry  *prometheus.Desc
	refused *prometheus.Desc
}

// Metrics returns the collector of the metrics about authentication.
func (m *Manager) Metrics() prometheus.Collector {
	return &trustMetrics{
		manager: m,
		expiry: prometheus.NewDesc("tocsin_certificate_expiry_timestamp_seconds",
			"Expiry time of this node's certificate from --cluster.tls-config, in seconds since the Unix epoch.", nil, nil),
		refused: prometheus.NewDesc("tocsin_node_connections_refused_total",
			"Total number of connections on the cluster port that this node refused, or that a peer refused from it.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (m *trustMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- m.expiry
	ch <- m.refused
}

// Collect implements prometheus.Collector. The cluster key does not expire, so it has no metric.
func (m *trustMetrics) Collect(ch chan<- prometheus.Metric) {
	if t := m.manager.CertificateExpiry(); !t.IsZero() {
		ch <- prometheus.MustNewConstMetric(m.expiry, prometheus.GaugeValue, float64(t.Unix()))
	}
	ch <- prometheus.MustNewConstMetric(m.refused, prometheus.CounterValue, float64(m.manager.opts.Refusals.Count()))
}
