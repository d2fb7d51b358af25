package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tocsin/dispatcher/notify"
)

// sendTimeouts holds the timeouts for one kind of integration.
type sendTimeouts struct {
	// initial applies unless the group interval is shorter or the last send timed out. longest
	// applies after repeated timeouts.
	initial, longest time.Duration
	hedge            hedgePolicy
}

// timeoutsFor returns the timeouts for the integration with this identity.
func timeoutsFor(identity string) sendTimeouts {
	switch {
	case notify.Deduplicates(identity):
		return sendTimeouts{2 * time.Minute, 5 * time.Minute, hedgePolicy{delay: 15 * time.Second}}
	case notify.IsMail(identity):
		// A server may take five minutes to greet (RFC 5321, 4.5.3.2).
		return sendTimeouts{6 * time.Minute, 10 * time.Minute, hedgePolicy{delay: 40 * time.Second, exclusive: true}}
	default:
		return sendTimeouts{initial: 50 * time.Second, longest: 5 * time.Minute}
	}
}

// timeoutGrowth multiplies the timeout after it was reached, so that a receiver that is always slow
// eventually gets its notification.
const timeoutGrowth = 3

var (
	errDeadline = fmt.Errorf("the receiver did not respond in time: %w", context.DeadlineExceeded)
	errRemoved  = errors.New("the receiver was removed from the configuration")
)

// sendTimeout returns how long the next send may take, and when it starts a second attempt.
func (d *delivery) sendTimeout() (time.Duration, hedgePolicy) {
	t := timeoutsFor(d.key.Integration)
	initial := min(t.initial, max(d.group.route.GroupInterval, maxSendTime))
	t.hedge.interval = max(initial, t.hedge.delay)
	limit := max(initial, d.state.backoff.minTimeout, d.dispatcher.limiter.minTimeout(d.permit))
	if limit <= t.hedge.delay {
		return limit, hedgePolicy{}
	}
	return limit, t.hedge
}

// adjustTimeout sets the timeout of later sends, after a send with the timeout limit. If the send
// timed out, the timeout grows only for this notification. If it succeeded slowly, the timeout also
// grows for the integration's other groups.
func (d *delivery) adjustTimeout(limit, took time.Duration, res notify.Result) {
	limiter := d.dispatcher.limiter
	d.state.backoff.minTimeout = 0
	switch {
	case took < maxSendTime:
		limiter.observe(d.permit, paceQuick, 0)
	case res.Err == nil:
		limiter.observe(d.permit, paceSlow, min(limit, timeoutGrowth*took))
	case took < limit:
		d.state.backoff.minTimeout = limit
		limiter.observe(d.permit, paceSlow, limiter.minTimeout(d.permit))
	default:
		d.state.backoff.minTimeout = min(timeoutGrowth*limit, timeoutsFor(d.key.Integration).longest)
		limiter.observe(d.permit, paceSlow, 0)
	}
}

// isRemoved reports whether a reload has removed the delivery's integration.
func (d *delivery) isRemoved() bool {
	run := d.dispatcher.current.Load()
	return run != d.run && !run.setup.hasIntegration(d.key.Receiver, d.key.Integration)
}

// Timeouts for connecting to a receiver. The timeout grows with each failure, because some
// receivers are slow.
const (
	initialConnectTimeout = 4 * time.Second
	maxConnectTimeout     = 30 * time.Second
)

func (d *delivery) connectTimeout(out *outgoing) time.Duration {
	return min(maxConnectTimeout, time.Duration(1+min(out.failures, 10))*initialConnectTimeout)
}
