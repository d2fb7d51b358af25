package silence

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the subset of Alertmanager's silence metrics that applies to Tocsin, and the cache's size.
type metrics struct {
	queries, scanned, skipped prometheus.Counter
	duration                  prometheus.Histogram
	compileErrors             *prometheus.CounterVec
	all                       []prometheus.Collector
}

func newMetrics(sr *Silencer) *metrics {
	m := &metrics{}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "alertmanager_silences_" + name, Help: help})
		m.all = append(m.all, c)
		return c
	}
	m.queries = counter("queries_total", "How many silence queries were received.")
	counter("query_errors_total", "How many silence queries failed. Always 0, because silences are in memory.")
	m.scanned = counter("query_silences_scanned_total", "How many silences were matched against an alert's labels.")
	m.skipped = counter("query_silences_skipped_total", "How many silences the index excluded from matching.")
	m.duration = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "alertmanager_silences_query_duration_seconds", Help: "Duration of silence queries that missed the cache.",
		Buckets: []float64{1e-6, 1e-5, 1e-4, 1e-3, 1e-2, .1, 1},
	})
	m.compileErrors = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "alertmanager_silences_matcher_compile_errors_total", Help: "How often silences did not compile.",
	}, []string{"stage"})
	m.compileErrors.WithLabelValues("index")
	cached := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "tocsin_silence_cache_entries", Help: "Number of alerts whose matching silences are cached.",
	}, func() float64 { return float64(sr.cache.len()) })
	m.all = append(m.all, m.duration, m.compileErrors, cached)
	for name, help := range map[string]string{
		"state_size":         "How many silences there are, expired ones included.",
		"matcher_index_size": "How many silences are compiled.",
	} {
		m.all = append(m.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "alertmanager_silences_" + name, Help: help},
			func() float64 { return float64(sr.current().count) }))
	}
	return m
}

// observeQuery records a query's duration, and how many of the silences it had to match against the
// alert.
func (m *metrics) observeQuery(took time.Duration, scanned, total int) {
	m.duration.Observe(took.Seconds())
	m.scanned.Add(float64(scanned))
	m.skipped.Add(float64(max(0, total-scanned)))
}

// Register registers the Silencer's metrics with reg, which may be nil, and returns sr. It panics if
// they are already registered.
func (sr *Silencer) Register(reg prometheus.Registerer) *Silencer {
	if reg != nil {
		reg.MustRegister(sr.metrics.all...)
	}
	return sr
}
