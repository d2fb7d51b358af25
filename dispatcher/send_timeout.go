package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tocsin/dispatcher/notify"
)

// After a send has timed out, the timeout grows by the factor timeoutGrowth, up to maxGrownTimeout.
// So a receiver that is always slow eventually gets its notification.
const (
	timeoutGrowth   = 3
	maxGrownTimeout = 5 * time.Minute
)

var (
	errDeadline = fmt.Errorf("the receiver did not respond in time: %w", context.DeadlineExceeded)
	errRemoved  = errors.New("the receiver was removed from the configuration")
)

// sendTimeout returns how long the next send may take.
func (d *delivery) sendTimeout() time.Duration {
	return max(d.integration.Timeout(), d.state.backoff.minTimeout, d.dispatcher.limiter.minTimeout(d.permit))
}

// adjustTimeout sets the timeout of later sends, given the timeout and the duration of the last
// send. If the send timed out, the timeout grows only for this notification. If it succeeded
// slowly, the timeout also grows for the integration's other groups.
func (d *delivery) adjustTimeout(timeout, took time.Duration, res notify.Result) {
	limiter := d.dispatcher.limiter
	d.state.backoff.minTimeout = 0
	switch {
	case took < maxSendTime:
		limiter.observe(d.permit, paceQuick, 0)
	case res.Err == nil:
		limiter.observe(d.permit, paceSlow, min(timeout, timeoutGrowth*took))
	case took < timeout:
		d.state.backoff.minTimeout = timeout
		limiter.observe(d.permit, paceSlow, limiter.minTimeout(d.permit))
	default:
		d.state.backoff.minTimeout = min(timeoutGrowth*timeout, maxGrownTimeout)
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
