package sender

import (
	"time"

	"tocsin/dispatcher/notify"
)

// Alertmanager retries a notification for one group_interval, and only then counts it as failed.
// Alerting rules page when that counter grows, so a notification that succeeds on a retry, on this
// node or another, must not be counted.

// minFailureDelay is the least time for which Alertmanager retries.
const minFailureDelay = 10 * time.Second

// countOutcome updates Alertmanager's notification counters for a send that began at the given time. It counts a
// failure only if a retry cannot help, or if the message has been failing for a group interval.
func (s *Sender) countOutcome(res notify.Result, began time.Time) {
	b := &s.state.backoff
	if res.Err == nil {
		b.failingSince = time.Time{}
		s.Integration.CountNotification()
		return
	}
	if b.failingSince.IsZero() {
		b.failingSince = began
	}
	isLasting := time.Since(b.failingSince) >= max(s.GroupInterval, minFailureDelay)
	if isLasting || !res.Retryable {
		s.Integration.CountNotification()
		s.Integration.CountFailure(res.Reason)
	}
}
