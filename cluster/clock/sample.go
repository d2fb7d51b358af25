package clock

import "time"

const (
	// maxRoundTrip limits the measurement error, which is half of the round trip.
	maxRoundTrip = time.Second
	// A sample is used for sampleFreshTTL, and deleted after sampleTTL.
	sampleFreshTTL = 15 * time.Second
	sampleTTL      = time.Minute
	// bestSampleTTL is how long a more precise sample is preferred to a newer one.
	bestSampleTTL = 10 * time.Second
)

// sample is one measurement of another node's clock.
type sample struct {
	vote      Vote
	roundTrip time.Duration
	at        time.Duration // value of Elapsed when the response arrived
	corrected bool
}

// newSample converts a report to a sample, assuming that the peer read its clock halfway through
// the round trip. It reports false if the round trip was too long.
func newSample(report Report, sent, received time.Duration) (sample, bool) {
	trip := received - sent
	if trip < 0 || trip > maxRoundTrip {
		return sample{}, false
	}
	middle := int64(sent + trip/2)
	return sample{
		vote:      Vote{Wall: Base(report.Wall - middle), Believed: Base(report.Believed - middle), Confirmed: report.Confirmed},
		roundTrip: trip, at: received, corrected: report.Corrected,
	}, true
}

// replaces reports whether s should replace the older sample. It should if s is at least as
// precise, if the older sample is stale, if the two contradict each other, or if the peer's state
// has changed.
func (s sample) replaces(old sample) bool {
	return s.roundTrip <= old.roundTrip || s.at-old.at > bestSampleTTL ||
		!near(s.vote.Wall, old.vote.Wall, (s.roundTrip+old.roundTrip)/2) ||
		s.corrected != old.corrected || s.vote.Confirmed != old.vote.Confirmed
}
