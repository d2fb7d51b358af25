package enroll

import "github.com/prometheus/client_golang/prometheus"

// trustMetrics reports when certificates expire, and how many connections were refused.
type trustMetrics struct {
	ca      *CA
	expiry  *prometheus.Desc
	refused *prometheus.Desc
}

// Metrics returns the collector of the certificate metrics.
func (ca *CA) Metrics() prometheus.Collector {
	return &trustMetrics{
		ca: ca,
		expiry: prometheus.NewDesc("tocsin_certificate_expiry_timestamp_seconds",
			"Expiry time of this node's certificate and of the active CA certificate, in seconds since the Unix epoch.", []string{"kind"}, nil),
		refused: prometheus.NewDesc("tocsin_node_connections_refused_total",
			"Total number of connections on the cluster port that this node refused, or that a peer refused from it.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (m *trustMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- m.expiry
	ch <- m.refused
}

// Collect implements prometheus.Collector. It omits certificates that do not exist yet.
func (m *trustMetrics) Collect(ch chan<- prometheus.Metric) {
	if m.ca.opts.Trust == nil {
		return
	}
	node, signer := m.ca.expiryTimes()
	if !node.IsZero() {
		ch <- prometheus.MustNewConstMetric(m.expiry, prometheus.GaugeValue, float64(node.Unix()), "node")
	}
	if !signer.IsZero() {
		ch <- prometheus.MustNewConstMetric(m.expiry, prometheus.GaugeValue, float64(signer.Unix()), "ca")
	}
	ch <- prometheus.MustNewConstMetric(m.refused, prometheus.CounterValue, float64(m.ca.opts.Refusals.Count()))
}
