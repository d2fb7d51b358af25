package health

import "tocsin/httpapi/doctor"

// Some facts are recorded only in these metrics.
const (
	applyMetric  = "tocsin_fsm_apply_duration_seconds"
	loopedMetric = "tocsin_forward_looped_total"
	// minP99Samples is the number of samples needed to report a 99th percentile.
	minP99Samples = 200
)

// addMetricFacts sets the fields of f that are derived from metrics.
func (c *Collector) addMetricFacts(f *doctor.Facts) {
	if c.opts.Gatherer == nil {
		return
	}
	families, _ := c.opts.Gatherer.Gather() // a partial result is still useful
	for _, family := range families {
		for _, m := range family.GetMetric() {
			switch family.GetName() {
			case loopedMetric:
				f.Looped = int(m.GetCounter().GetValue())
			case applyMetric:
				total := m.GetHistogram().GetSampleCount()
				for _, b := range m.GetHistogram().GetBucket() {
					if total >= minP99Samples && float64(b.GetCumulativeCount()) <= 0.99*float64(total) {
						f.ApplyP99 = b.GetUpperBound()
					}
				}
			}
		}
	}
}
