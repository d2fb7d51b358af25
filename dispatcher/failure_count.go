package dispatcher

import (
	"time"

	"tocsin/dispatcher/notify"
)

// Alertmanager retries a notification for one group_interval, and only then counts it as failed.
// Alerting rules page when that counter grows, so a notification that succeeds on a retry, on this
// node or another, must not be counted.

// minFailureDelay is the least time for which Alertmanager retries.
const minFailureDelay = 10 * time.Second

// countOutcome updates Alertmanager's notification counters for a send that began at the given time.
// It does not count a failure that may be temporary.
func (d *delivery) countOutcome(res notify.Result, began time.Time) {
	failingSince := d.trackFailure(res, began)
	switch {
	case res.Err == nil:
		d.integration.CountNotification()
	case !res.Retryable, time.Since(failingSince) >= max(d.group.route.GroupInterval, minFailureDelay):
		d.integration.CountNotification()
		d.integration.CountFailure(res.Reason)
	}
}

// trackFailure records the outcome of a send. After a failure, it returns since when this node has
// failed to send this message, or else to connect to the integration, whichever is earlier. The latter
// shows a node that always has to leave its messages to the others.
func (d *delivery) trackFailure(res notify.Result, began time.Time) time.Time {
	b := &d.state.backoff
	switch {
	case res.Err == nil:
		b.failingSince = time.Time{}
	case b.failingSince.IsZero():
		b.failingSince = began
	}
	if isUnreachable := res.Err != nil && (res.Unsent || res.Unreached); !isUnreachable {
		d.run.unreachableSince.Delete(d.integrationKey())
		return b.failingSince
	}
	since, _ := d.run.unreachableSince.LoadOrStore(d.integrationKey(), began)
	return earlier(b.failingSince, since.(time.Time))
}
