package silences

import (
	"github.com/prometheus/client_golang/prometheus"

	"tocsin/fsm/model"
)

var silencesDesc = prometheus.NewDesc("alertmanager_silences", "How many silences by state.", []string{"state"}, nil)

// Describe implements prometheus.Collector.
func (s *Store) Describe(ch chan<- *prometheus.Desc) { ch <- silencesDesc }

// Collect implements prometheus.Collector. It counts the silences at each scrape, because their
// states change with time alone.
func (s *Store) Collect(ch chan<- prometheus.Metric) {
	counts := map[model.SilenceState]int{model.SilencePending: 0, model.SilenceActive: 0, model.SilenceExpired: 0}
	now := model.MillisOf(s.opts.Now())
	for silence := range s.Silences() {
		counts[silence.State(now)]++
	}
	for state, count := range counts {
		ch <- prometheus.MustNewConstMetric(silencesDesc, prometheus.GaugeValue, float64(count), state.String())
	}
}
